import { describe, expect, test } from "bun:test";
import { choosePort } from "./choose-port.ts";
import { conflictingListener, parseListeners } from "./listeners.ts";

describe("the port", () => {
  const taken = new Map([
    [6443, "haproxy, process 7"],
    [6444, "the kubun cluster in /a"],
  ]);
  const holder = (port: number) => taken.get(port);

  test("is the next free one if the default is taken, with a note", () => {
    expect(choosePort(6443, false, holder)).toEqual({
      port: 6445,
      notes: ["the apiserver gets port 6445, because haproxy, process 7 has 6443"],
    });
    expect(choosePort(6445, false, holder)).toEqual({ port: 6445, notes: [] });
    expect(choosePort(0, true, holder)).toEqual({ port: 0, notes: [] });
    expect(choosePort(65_535, false, () => "x")).toMatchObject({ port: 0 });
  });

  test("is refused if the user asked for one that is taken", () => {
    expect(() => choosePort(6444, true, holder)).toThrow(
      "apiServer.port 6444 is in use by another process (the kubun cluster in /a): choose another port, such as 6445",
    );
  });

  test("is reported with the process that listens on it", () => {
    const head =
      "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
    const line = (address: string, state: string) =>
      `   0: ${address} 00000000:0000 ${state} 00000000:00000000 00:00000000 00000000     0        0 4711 1\n`;
    const [any, local, other] = [
      line("00000000:192B", "0A"),
      line("0100007F:192B", "0A"),
      line("026433C6:192B", "0A"),
    ].map((l) => parseListeners(head + l));
    expect(any).toEqual([{ scope: "all", port: 6443, inode: "4711" }]);
    expect(
      [any, local, other].map((l) => conflictingListener(6443, l!, true) !== undefined),
    ).toEqual([true, true, true]);
    expect(
      [any, local, other].map((l) => conflictingListener(6443, l!, false) !== undefined),
    ).toEqual([true, true, false]);
    expect(parseListeners(head + line("0100007F:192B", "01"))).toEqual([]);
  });
});
