import { expect, spyOn, test } from "bun:test";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { kindMetricsService, relayedPorts } from "../../kind/contents/metrics-services.ts";
import { Relay } from "../../network/relay/relay.ts";
import { startMetricsRelay } from "./10-metrics-relay.ts";
import { recordingApi } from "./testing.ts";

const COMPONENT = "kube-scheduler";

function startWith(targetPort: number): ReturnType<typeof startMetricsRelay> {
  const key = `services/${kindMetricsService(COMPONENT).target.name}`;
  const { api } = recordingApi({ [key]: { spec: { ports: [{ targetPort: 1 }, { targetPort }] } } });
  return startMetricsRelay(api, "127.0.0.2");
}

test("only a port that a metrics Service names is relayed to its component", async () => {
  using set = spyOn(Relay.prototype, "set").mockReturnValue(undefined);
  using apply = spyOn(Relay.prototype, "apply").mockResolvedValue([]);
  expect(await startWith(metricsPorts[COMPONENT])).toBeUndefined();
  const port = relayedPorts[COMPONENT];
  await (await startWith(port))!.stop();
  const backends = [{ ip: "127.0.0.1", port: metricsPorts[COMPONENT] }];
  expect(set.mock.calls).toEqual([
    ["metrics", [{ protocol: "tcp", ip: "127.0.0.2", port, pools: [{ backends }] }]],
  ]);
  expect(apply).toHaveBeenCalledTimes(1);
});
