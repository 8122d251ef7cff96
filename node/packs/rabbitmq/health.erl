%% Gives the words that `read_state` in lib.sh names. Each `catch` stands for a function that some series lack.
begin
    Problem = case rabbit:is_running() of
        false -> starting;
        true -> hd([Name || {Name, true} <- [
            {alarm, [Node || {{resource_limit, _, Node}, _} <- rabbit_alarm:get_alarms(), Node =:= node()] =/= []},
            {partition, try rabbit_node_monitor:partitions() =/= [] catch error:undef -> false end},
            {drained, rabbit_maintenance:is_being_drained_local_read(node())},
            {none, true}]])
    end,
    Others = try rabbit_nodes:list_members() catch error:undef -> rabbit_nodes:all() end -- [node()],
    Applied = fun(Member) ->
        try ra:local_query(Member, {erlang, is_atom, []}, 2000) of {ok, {{Index, _}, _}, _} -> Index; _ -> none catch _:_ -> none end
    end,
%% A busy leader is always ahead, so a member gets a second to reach what its leader had applied.
    Goals = [{{Name, node()}, Applied(ra_leaderboard:lookup_leader(Name))} || Problem =:= none,
        Queue <- rabbit_amqqueue:list_local_quorum_queues(), {Name, _} <- [amqqueue:get_pid(Queue)]],
    IsBehind = fun({Own, Goal}) -> Index = Applied(Own), Goal =:= none orelse Index =:= none orelse Goal - Index >= 100 end,
    Behind = case lists:filter(IsBehind, Goals) of [] -> []; Some -> timer:sleep(1000), lists:filter(IsBehind, Some) end,
    Unmirrored = [Queue || Problem =/= starting, Queue <- rabbit_amqqueue:list(), amqqueue:is_classic(Queue), amqqueue:is_durable(Queue),
        amqqueue:get_exclusive_owner(Queue) =:= none, is_pid(amqqueue:get_pid(Queue)), node(amqqueue:get_pid(Queue)) =:= node(),
        try amqqueue:get_slave_pids(Queue) of [_ | _] -> false; _ -> true catch error:undef -> true end],
    PausesOther = length(Others) =:= 1 andalso erlang:function_exported(rabbit_node_monitor, partitions, 0) andalso
        application:get_env(rabbit, cluster_partition_handling) =:= {ok, pause_minority},
    io_lib:format("~s ~s ~b ~b ~b ~b ~s", [rabbit_misc:version(), Problem, length([Node || Node <- Others, lists:member(Node, nodes())]),
        length(Behind), lists:sum([Index || {Own, _} <- Behind, Index <- [Applied(Own)], Index =/= none]), length(Unmirrored), PausesOther])
end
