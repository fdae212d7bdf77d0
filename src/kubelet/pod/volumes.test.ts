import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { realClock } from "../../platform/time/clock.ts";
import { makePod } from "../../pod/testing.ts";
import { StartFailures } from "../model/start-failures.ts";
import type { PodContext } from "./context.ts";
import { PodVolumes } from "./volumes.ts";

const mounting = (name: string): coreV1.Container => ({
  name,
  volumeMounts: [{ name, mountPath: "/v" }],
});
const spec = { volumes: [{ name: "main" }, { name: "debug" }], containers: [mounting("main")] };
const volumesWith = (volumes: object): PodVolumes =>
  new PodVolumes(
    {
      volumes,
      startFailures: new StartFailures(),
      clock: realClock,
      events: { event() {} },
      log: { warn() {} },
    } as unknown as PodContext,
    () => {},
  );

test("a volume is set up once, when the first container uses it", async () => {
  const mounted: string[] = [];
  const volumes = volumesWith({
    setUp: (_: coreV1.Pod, { name }: coreV1.Volume) => mounted.push(name),
  });
  const { signal } = new AbortController();
  await volumes.setUp(makePod(spec), signal);
  expect(mounted).toEqual(["main"]);
  await volumes.setUp(makePod({ ...spec, ephemeralContainers: [mounting("debug")] }), signal);
  expect(mounted).toEqual(["main", "debug"]);
});

test("a refresh is repeated until it succeeds", async () => {
  let attempts = 0;
  const volumes = volumesWith({
    refresh: () => ++attempts === 1 && Promise.reject(new Error("the API server is down")),
  });
  for (let i = 0; i < 3; i++) await volumes.refresh(makePod(spec));
  expect(attempts).toBe(2);
});
