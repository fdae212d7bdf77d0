import { expect, test } from "bun:test";
import { parseFlow } from "./conntrack.ts";

test("a conntrack entry has the client, the original destination and the backend", () => {
  const line =
    "udp      17 28 src=10.244.0.5 dst=10.96.0.10 sport=41000 dport=53 src=10.244.0.9 dst=10.244.0.5 sport=5353 dport=41000 mark=0 use=1";
  expect(parseFlow(line)).toEqual({
    protocol: "udp",
    source: "10.244.0.5",
    sourcePort: 41000,
    destination: "10.96.0.10",
    destinationPort: 53,
    backend: "10.244.0.9",
    backendPort: 5353,
  });
  const closed =
    "tcp      6 117 TIME_WAIT src=10.0.0.1 dst=10.0.0.2 sport=1 dport=80 src=10.0.0.2 dst=10.0.0.1 sport=80 dport=1 [ASSURED]";
  expect(parseFlow(closed)).toMatchObject({ protocol: "tcp", closed: true });
  expect(
    parseFlow("conntrack v1.4.7 (conntrack-tools): 1 flow entries have been shown."),
  ).toBeUndefined();
});

test.each([
  ["tcp      6 431999 ESTABLISHED", "[ASSURED]", true],
  ["tcp      6 117 TIME_WAIT", "[ASSURED]", undefined],
  ["tcp      6 117 FIN_WAIT", "[ASSURED]", undefined],
  ["tcp      6 117 SYN_SENT", "", undefined],
  ["udp      17 118", "[ASSURED]", true],
  ["udp      17 28", "", undefined],
])("only an open connection or a UDP stream is established: %s %s", (start, flags, established) => {
  const line = `${start} src=10.0.0.1 dst=10.0.0.2 sport=1 dport=80 src=10.0.0.2 dst=10.0.0.1 sport=80 dport=1 ${flags} mark=0 use=1`;
  expect(parseFlow(line)!.established).toBe(established as true | undefined);
});
