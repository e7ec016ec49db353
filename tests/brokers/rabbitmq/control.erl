%% Evaluates Erlang expressions in the running server, like `rabbitmqctl eval`. That command starts
%% a second Erlang system, which takes about a second each time.
%%
%% A client writes one line to the socket `control` in the server's private folder. The answer is
%% "ok VALUE" or "error CAUSE".
-module(control).
-export([start/0, create/2, depth/1, queue/1]).

start() ->
    spawn(fun listen/0).

listen() ->
    file:delete("control"),
    Options = [{ifaddr, {local, "control"}}, {packet, line}, {active, false}, {backlog, 128}],
    {ok, Listener} = gen_tcp:listen(0, [{buffer, 65536} | Options]),
    accept(Listener).

accept(Listener) ->
    {ok, Socket} = gen_tcp:accept(Listener),
    spawn(fun() -> answer(Socket) end),
    accept(Listener).

answer(Socket) ->
    Answer =
        try
            {ok, Line} = gen_tcp:recv(Socket, 0),
            {ok, Tokens, _} = erl_scan:string(Line),
            {ok, Expressions} = erl_parse:parse_exprs(Tokens),
            {value, Value, _} = erl_eval:exprs(Expressions, []),
            io_lib:format("ok ~0p", [Value])
        catch
            _:Cause -> io_lib:format("error ~0p", [Cause])
        end,
    gen_tcp:send(Socket, Answer),
    gen_tcp:close(Socket).

queue(Name) ->
    rabbit_misc:r(<<"/">>, queue, Name).

create(Name, Json) ->
    Values = maps:merge(#{<<"x-queue-type">> => <<"quorum">>}, json:decode(Json)),
    Arguments = [{Key, type_of(Value), Value} || Key := Value <- Values],
    {new, _} = rabbit_amqqueue:declare(queue(Name), true, false, Arguments, none, <<"test">>),
    ok.

type_of(Value) when is_integer(Value) -> long;
type_of(_) -> longstr.

%% Counts all messages of a queue, also the unsettled ones. The server's own statistics lag by
%% seconds, and AMQP reports only the messages that wait.
depth(Name) ->
    {ok, Queue} = rabbit_amqqueue:lookup(queue(Name)),
    case amqqueue:get_type(Queue) of
        rabbit_quorum_queue ->
            Count = fun rabbit_fifo:query_messages_total/1,
            {ok, {_, Messages}, _} = ra:local_query(amqqueue:get_pid(Queue), Count),
            Messages;
        rabbit_classic_queue ->
            [{messages, Messages}] = rabbit_amqqueue:info(Queue, [messages]),
            Messages
    end.
