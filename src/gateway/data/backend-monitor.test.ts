import { afterEach, expect, test } from "bun:test";
import type net from "node:net";
import {
  type BackendReport,
  formatBackendReport,
  parseBackendReport,
} from "../../api/rules/backend-events.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import { freePort } from "../../testing/ports.ts";
import type { Backend, RuleSource } from "../model/table.ts";
import { BackendMonitor } from "./backend-monitor.ts";
import { catchAllIngress, cleanUp, echo, OK, open, rawServer } from "./testing.ts";

afterEach(cleanUp);

async function monitored(endpoints: number[]) {
  const reports: string[] = [];
  const clock = { now: 0 };
  const monitor = new BackendMonitor(
    (_, report) => reports.push(formatBackendReport(report)),
    () => clock.now,
  );
  const { get } = await open(endpoints, catchAllIngress, { path: { monitor } });
  return { reports, clock, get, visit: async () => (await get()).text() };
}

test("a refused address is reported once a minute, and never to the client", async () => {
  const port = await freePort();
  const { reports, clock, visit } = await monitored([port]);
  for (clock.now of [0, 1, 59_999, 60_000]) expect(await visit()).toBe("502 Bad Gateway\n");
  const report = `Failed to reach Service default/a at 127.0.0.1:${port}: connection refused`;
  expect(reports).toEqual([report, report]);
});

test("an endpoint is reported although another one takes the retry", async () => {
  const port = await freePort();
  const { reports, visit } = await monitored([port, echo()]);
  for (let i = 0; i < 2; i++) expect(await visit()).toStartWith("{");
  expect(reports).toEqual([expect.stringContaining(`:${port}: connection refused`)]);
});

test("a backend that flaps counts as failing until the minute is over", async () => {
  let response = "";
  const { reports, clock, visit } = await monitored([
    await rawServer((_, socket) => socket.write(response)),
  ]);
  const verbs = (): string => reports.map((report) => report.split(" ")[0]).join(" ");
  for (let i = 0; i < 5; i++) for (response of ["SSH-2.0\r\n\r\n", OK]) await visit();
  expect(verbs()).toBe("Failed Reached Failed Reached Failed");
  clock.now = 60_000;
  await visit();
  expect(verbs()).toEndWith("Reached");
});

test("a Service without endpoints is reported", async () => {
  const { reports, visit } = await monitored([]);
  await visit();
  await visit();
  expect(reports).toEqual(["Failed to reach Service default/a: no ready endpoints"]);
});

test("the first response ends the failure of a Service that had no endpoints", () => {
  const reports: BackendReport[] = [];
  const monitor = new BackendMonitor((_, report) => reports.push(report));
  const [source, backend] = [{} as RuleSource, { service: "a/b" } as Backend];
  const origin = { address: "10.0.0.1:80" } as Origin;
  monitor.failed(source, backend, undefined, new Error("no ready endpoints"));
  for (let i = 0; i < 2; i++) monitor.responded(source, backend, origin);
  expect(reports.slice(1)).toEqual([{ service: "a/b", address: origin.address }]);
});

test.each<BackendReport>([
  { service: "a/b", address: "[fd00::1]:80", cause: "tls: try again" },
  { service: "a/b", address: "10.0.0.1:80" },
  { service: "a/b", cause: "no ready endpoints" },
])("a report is read back from its Event (%#)", (report) => {
  expect(
    parseBackendReport(`(combined from similar events): ${formatBackendReport(report)}`),
  ).toEqual(report);
});

test("a reset in the middle of a response is reported, in plain words", async () => {
  let backend: net.Socket | undefined;
  const { reports, get } = await monitored([
    await rawServer((_, socket) => {
      backend = socket;
      socket.write("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nok");
    }),
  ]);
  const response = await get();
  backend!.resetAndDestroy();
  await expect(response.text()).rejects.toThrow();
  expect(reports).toEqual([expect.stringMatching(/^Failed to reach [^(]*ECONNRESET[^(]*$/)]);
});
