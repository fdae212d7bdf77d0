import { expect, describe as group, test } from "bun:test";
import { Cease, Code, describe, notification } from "../model/notification.ts";
import { Backoff } from "./backoff.ts";
import type { Event, TimerName } from "./events.ts";
import { Fsm, type FsmSettings } from "./fsm.ts";

/** Feeds events to an FSM one second apart, and returns its actions. */
function run(events: readonly Event[], settings: Partial<FsmSettings> = {}): string[] {
  const done: string[] = [];
  const record = (what: string) => () => void done.push(what);
  const effects = {
    connect: record("connect"),
    disconnect: record("disconnect"),
    sendOpen: record("OPEN"),
    sendKeepalive: record("KEEPALIVE"),
    sendNotification: (n: Parameters<typeof describe>[0]) => done.push(describe(n)),
    established: record("up"),
    down: (notified: boolean) => done.push(notified ? "down" : "lost"),
  };
  const all = {
    holdTime: 90_000,
    connectRetryTime: 5000,
    delayOpenTime: 0,
    passive: false,
    ...settings,
  };
  const fsm = new Fsm(all, effects as never, new Backoff([250, 30_000]), () => 0);
  return events.map((event, i) => {
    done.length = 0;
    fsm.handle(event, i * 1000);
    return `${done.join(", ")}${done.length > 0 ? " → " : ""}${fsm.state}`;
  });
}

const start: Event = { type: "start" };
const connected: Event = { type: "connected" };
const disconnected: Event = { type: "disconnected" };
const keepalive: Event = { type: "keepalive" };
const update: Event = { type: "update" };
const open = { type: "open", open: { holdTime: 30 } } as Event;
const expired = (timer: TimerName): Event => ({ type: "expired", timer });
const stop: Event = {
  type: "stop",
  reason: notification(Code.cease, Cease.administrativeShutdown),
};
const up = [start, connected, open, keepalive];

test("a session is established, kept alive and closed", () => {
  expect(run([...up, expired("keepalive"), update, stop])).toEqual([
    "connect → Connect",
    "OPEN → OpenSent",
    "KEEPALIVE → OpenConfirm",
    "up → Established",
    "KEEPALIVE → Established",
    "Established",
    "Administrative shutdown, disconnect, down → Idle",
  ]);
});

test("an unreachable peer is retried, and may connect meanwhile", () => {
  expect(
    run([
      start,
      disconnected,
      expired("connectRetry"),
      expired("connectRetry"),
      disconnected,
      connected,
    ]),
  ).toEqual([
    "connect → Connect",
    "Active",
    "disconnect, connect → Connect",
    "disconnect, connect → Connect",
    "Active",
    "OPEN → OpenSent",
  ]);
});

test("with DelayOpen, OPEN is sent after the peer's, or when the timer expires", () => {
  const late = { delayOpenTime: 5000 };
  expect(run([start, connected, open, keepalive], late).slice(1)).toEqual([
    "Connect",
    "OPEN, KEEPALIVE → OpenConfirm",
    "up → Established",
  ]);
  expect(run([start, connected, expired("delayOpen")], late).slice(1)).toEqual([
    "Connect",
    "OPEN → OpenSent",
  ]);
});

test("a passive session connects once its passive time is over", () => {
  const settings = {
    holdTime: 90_000,
    connectRetryTime: 3000,
    delayOpenTime: 0,
    passive: true,
    passiveTime: 5000,
  };
  const fsm = new Fsm(
    settings,
    { connect() {}, disconnect() {} } as never,
    new Backoff([250, 30_000]),
    () => 0,
  );
  fsm.handle(start, 0);
  fsm.tick(4999);
  expect(fsm.state).toBe("Active");
  fsm.tick(5000);
  expect(fsm.state).toBe("Connect");
});

test("a passive session waits for the peer", () => {
  expect(run([start, expired("idleHold"), connected], { passive: true })).toEqual([
    "Active",
    "Active",
    "OPEN → OpenSent",
  ]);
});

group("each state ends with what RFC 4271 and RFC 6608 say", () => {
  const wrong: Event = { type: "invalidMessage", reason: notification(Code.update, 1) };
  const ceaseEvent: Event = { type: "notification", notification: notification(Code.cease, 2) };
  const ends: [string, number, Event, string][] = [
    ["OpenSent", 2, expired("hold"), "Hold timer expired, disconnect"],
    ["OpenSent", 2, keepalive, "Unexpected message in OpenSent state, disconnect"],
    ["OpenSent", 2, update, "Unexpected message in OpenSent state, disconnect"],
    ["OpenSent", 2, ceaseEvent, "disconnect"],
    ["OpenConfirm", 3, expired("hold"), "Hold timer expired, disconnect"],
    ["OpenConfirm", 3, update, "Unexpected message in OpenConfirm state, disconnect"],
    ["OpenConfirm", 3, open, "Unexpected message in OpenConfirm state, disconnect"],
    ["OpenConfirm", 3, disconnected, "disconnect"],
    ["Established", 4, expired("hold"), "Hold timer expired, disconnect, down"],
    ["Established", 4, open, "Unexpected message in Established state, disconnect, down"],
    ["Established", 4, wrong, "Malformed attribute list, disconnect, down"],
    ["Established", 4, ceaseEvent, "disconnect, down"],
    ["Established", 4, disconnected, "disconnect, lost"],
  ];
  for (const [state, length, event, expected] of ends)
    test(`${state}: ${event.type}${event.type === "expired" ? ` ${event.timer}` : ""}`, () => {
      expect(run([...up.slice(0, length), event]).at(-1)).toBe(`${expected} → Idle`);
    });
});

test("automatic stops and collisions do not end the idle hold time", () => {
  const reset: Event = {
    type: "automaticStop",
    reason: notification(Code.cease, Cease.maximumPrefixes),
  };
  expect(run([...up, reset, reset, expired("idleHold")]).slice(4)).toEqual([
    "Maximum number of prefixes reached, disconnect, down → Idle",
    "Idle",
    "connect → Connect",
  ]);
});

test("the idle hold time doubles up to a limit, and resets after a stable session", () => {
  const backoff = new Backoff([250, 1000]);
  const [short, long] = [10, 5000];
  expect(
    [short, short, short, short, long, short].map((up) => backoff.nextIdleHoldTime(up)),
  ).toEqual([250, 500, 1000, 1000, 250, 500]);
});
