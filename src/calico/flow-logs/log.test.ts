import { expect, test } from "bun:test";
import {
  ListFlowsRequest_Filter as Filter,
  FlowSchema,
  ListFlowsRequestSchema,
} from "../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { create } from "../../rpc/model/protobuf.ts";
import { FlowLog } from "./log.ts";

const flow = (port: number, allowed = true, staged?: boolean) =>
  create(FlowSchema, {
    source: { ip: "10.0.0.1", namespace: "shop", name: "web-1", workload: "web" },
    destination: { ip: `10.0.1.${port}`, namespace: "data", name: "db" },
    port,
    verdict: { allowed },
    staged: staged === undefined ? undefined : { allowed: staged },
  });
const list = (log: FlowLog, request: object = {}, after = 0n) =>
  log.list(create(ListFlowsRequestSchema, request), after);

test("connections of a flow are counted, and another verdict is another flow", () => {
  const log = new FlowLog(0);
  log.add(flow(1), 10);
  log.add(flow(1), 20);
  log.add(flow(1, false), 30);
  expect(list(log).map((f) => [f.connections, f.firstSeen, f.lastSeen])).toEqual([
    [1n, 30n, 30n],
    [2n, 10n, 20n],
  ]);
});

test("a full log evicts the least recently seen flow, and counts it", () => {
  const log = new FlowLog(0, 2);
  for (const port of [1, 2, 1, 3]) log.add(flow(port), 0);
  expect([list(log).map((f) => f.port), log.evicted]).toEqual([[3, 1], 1]);
});

test("a cursor leaves out flows without a new connection", () => {
  const log = new FlowLog(5);
  for (const port of [1, 2]) log.add(flow(port), 0);
  const { cursor } = log;
  log.add(flow(1), 0);
  expect(list(log, {}, cursor).map((f) => f.port)).toEqual([1]);
});

test.each<[object, number[]]>([
  [{ namespace: "data" }, [3, 2, 1]],
  [{ namespace: "other" }, []],
  [{ namespace: "data", name: "web" }, []],
  [{ name: "web", port: 2 }, [2]],
  [{ name: "10.0.1.3" }, [3]],
  [{ verdict: Filter.ALLOWED }, [3, 1]],
  [{ verdict: Filter.DENIED }, [2]],
  [{ verdict: Filter.STAGED }, [3]],
  [{ since: 2n }, [3, 2]],
  [{ limit: 1 }, [3]],
])("request %# selects its flows", (request, ports) => {
  const log = new FlowLog(0);
  for (const one of [flow(1, true, true), flow(2, false), flow(3, true, false)])
    log.add(one, one.port);
  expect(list(log, request).map((f) => f.port)).toEqual(ports);
});
