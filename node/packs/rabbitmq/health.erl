%% Gives the version, the first problem or `none`, the number of other nodes, the number of quorum queues whose member here
%% is behind or reaches no leader, and the entries that those members have stored.
begin
    Lag = fun({Name, _} = Own) ->
        try
            {ok, #{commit_index := Last, cluster := Members}, _} = ra:member_overview(Leader = ra_leaderboard:lookup_leader(Name), 2000),
            #{Own := #{match_index := Stored}} = Members,
            if Leader =:= Own; Last - Stored < 100 -> {0, Last}; true -> {1, Stored} end
        catch _:_ -> {1, 0} end
    end,
    Problem = case rabbit:is_running() of
        false -> starting;
        true -> hd([Name || {Name, true} <- [
            {alarm, [Node || {{resource_limit, _, Node}, _} <- rabbit_alarm:get_alarms(), Node =:= node()] =/= []},
            {partition, rabbit_node_monitor:partitions() =/= []},
            {drained, rabbit_maintenance:is_being_drained_local_read(node())},
            {none, true}]])
    end,
    Queues = [Lag({element(1, amqqueue:get_pid(Queue)), node()}) || Problem =/= starting,
        Queue <- rabbit_amqqueue:list_local_quorum_queues()],
    io_lib:format("~s ~s ~b ~b ~b", [rabbit_misc:version(), Problem, length(nodes()), lists:sum([It || {It, _} <- Queues]),
        lists:sum([Stored || {1, Stored} <- Queues])])
end
