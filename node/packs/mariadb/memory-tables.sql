-- Prints a row for each MEMORY table with rows: `memory`, then its schema and name in hexadecimal, and both as text.
-- The caller may replace the last condition. The column table_rows would open the tables of all engines.
SET sql_mode = '', group_concat_max_len = 16777216;
SELECT GROUP_CONCAT(CONCAT(
    '(SELECT ''memory'', x''',
    HEX(CONCAT_WS(' ', HEX(table_schema), HEX(table_name), LEFT(CONCAT(table_schema, '.', table_name), 80))), ''' FROM `',
    REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '` LIMIT 1)'
) SEPARATOR ' UNION ALL ') INTO @query
FROM information_schema.tables WHERE engine = 'MEMORY' AND table_schema <> 'information_schema' AND TRUE;
EXECUTE IMMEDIATE IFNULL(@query, 'DO 0');
