-- Prints `memory` and the name of each MEMORY table with rows. The column table_rows would open the tables of all engines.
SET sql_mode = '', group_concat_max_len = 16777216;
SELECT GROUP_CONCAT(CONCAT(
    '(SELECT ''memory'', x''', HEX(CONCAT(table_schema, '.', table_name)), ''' FROM `',
    REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '` LIMIT 1)'
) SEPARATOR ' UNION ALL ') INTO @query
FROM information_schema.tables WHERE engine = 'MEMORY' AND table_schema <> 'information_schema';
EXECUTE IMMEDIATE IFNULL(@query, 'DO 0');
