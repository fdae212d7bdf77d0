import { expect, test } from "bun:test";
import { rounds, seed, seeded } from "../../../testing/seed.ts";
import { BgpError } from "../model/notification.ts";
import { decodeNotification, decodeRouteRefresh, encodeRouteRefresh } from "./control-messages.ts";
import { MessageFramer, MessageType } from "./frame.ts";
import { decodeOpen, encodeOpen } from "./open.ts";
import { prefixes, session, textsOf } from "./testing.ts";
import { decodeUpdate } from "./update.ts";
import { encodeAnnouncements, encodeWithdrawals } from "./writer.ts";

const attributes = {
  origin: 0,
  asPath: [{ type: 2, ases: [64_512, 5] }],
  nextHop: Uint8Array.of(10, 0, 0, 1),
  communities: [1, 2],
};
const none = new Set<0 | 1>();
const samples = [
  ...encodeAnnouncements(0, attributes, prefixes(["10.0.0.0/8", "10.1.2.0/23"]), {
    fourOctetAs: true,
    addPathSend: none,
  })!,
  ...encodeAnnouncements(
    1,
    { ...attributes, nextHop: new Uint8Array(16).fill(9) },
    prefixes(["fd00::/64"]),
    {
      fourOctetAs: true,
      addPathSend: none,
    },
  )!,
  ...encodeWithdrawals(0, prefixes(["10.0.0.0/8"])),
  ...encodeWithdrawals(1, prefixes(["fd00::/64"])),
  encodeRouteRefresh(0),
  encodeOpen({
    as: 64_512,
    holdTime: 90,
    identifier: 1,
    capabilities: {
      families: new Set([0, 1]),
      fourOctetAs: true,
      routeRefresh: true,
      extendedNextHop: true,
      gracefulRestart: { restarted: false, time: 9, families: new Map([[0, true]]) },
      addPath: new Map([[0, { send: true, receive: true }]]),
    },
  }),
];

test("any input from a peer is parsed, or ends the session with a NOTIFICATION", () => {
  const random = seeded();
  const below = (n: number) => Math.floor(random() * n);
  const sessions = [
    session(),
    session({ internal: false, fourOctetAs: false }),
    session({ addPathReceive: new Set([0, 1]), extendedNextHop: true }),
  ];
  let [read, refused] = [0, 0];
  for (let round = 0; round < rounds(20_000); round++) {
    const message = Uint8Array.from(samples[below(samples.length)]!);
    for (let i = below(4); i >= 0; i--) message[16 + below(message.length - 16)] = below(256);
    // Usually set a valid length, so that the body is parsed.
    if (random() < 0.9) [message[16], message[17]] = [message.length >> 8, message.length & 255];
    try {
      new MessageFramer().push(message, ({ type, body }) => {
        if (type === MessageType.open) decodeOpen(body);
        else if (type === MessageType.notification) decodeNotification(body);
        else if (type === MessageType.routeRefresh) decodeRouteRefresh(body);
        else if (type === MessageType.update) {
          const { announced, withdrawn } = decodeUpdate(body, sessions[below(3)]!);
          for (const nlri of [...announced.map((a) => a.nlri), ...withdrawn]) textsOf(nlri);
        }
        return true;
      });
      read++;
    } catch (error) {
      if (!(error instanceof BgpError))
        throw new Error(`KUBUN_SEED=${seed}: ${Buffer.from(message).toString("hex")}`, {
          cause: error,
        });
      refused++;
    }
  }
  expect([read > rounds(1000), refused > rounds(1000)]).toEqual([true, true]);
});
