import { expect, test } from "bun:test";
import { corruptBytes } from "../../testing/damaged.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { type ControlPacket, decodePacket, encodePacket, State } from "./packet.ts";

const packet: ControlPacket = {
  diagnostic: 1,
  state: State.up,
  multiplier: 3,
  myDiscriminator: 7,
  yourDiscriminator: 9,
  desiredTx: 300_000,
  requiredRx: 200_000,
  poll: true,
  final: false,
  controlPlaneIndependent: true,
  demand: false,
};

test("any packet either round-trips or is discarded", () => {
  const random = seeded();
  const sent = encodePacket(packet);
  expect(decodePacket(sent)).toEqual(packet);
  let discarded = 0;
  for (let round = rounds(5000); round > 0; round--) {
    const found = decodePacket(corruptBytes(sent, random));
    if (!found) discarded++;
    else expect(decodePacket(encodePacket(found))).toEqual(found);
  }
  expect(discarded).toBeGreaterThan(rounds(5000) / 10);
});
