// Sends the same random auth requests to the store and to Debian's etcd, and compares the
// responses.
import { describe, expect, test } from "bun:test";
import { createClient } from "../../rpc/client.ts";
import { Auth } from "../../rpc/gen/etcd/rpc_pb.ts";
import { lacks } from "../../testing/needs.ts";
import { Random } from "../raft/sim/random.ts";
import { AuthSteps } from "../testing/auth-steps.ts";
import { normalizeResponse, StorePair, seedsOf } from "../testing/store-pair.ts";

const STEPS = 400;
const TOKEN = /^[a-zA-Z]{16}\.\d+$/;

describe.skipIf(lacks("etcd"))("responses match Debian's etcd for every user and request,", () => {
  for (const seed of seedsOf(1, 2)) {
    test(`seed ${seed}`, async () => {
      await using sides = await StorePair.start([], { auth: { bcryptCost: 4 } });
      const { auth } = sides.ours.store.member.state;
      const steps = new AuthSteps(new Random(seed));
      const tokens = new Map<string, [string, string]>([["bad", ["bad.1", "bad.1"]]]);
      const good = (user: string) =>
        auth.tokens.lookUpAndRenew(
          tokens.get(user)?.[1] ?? "",
          sides.ours.store.member.clock.elapsed(),
        ) !== undefined;
      // Auth cannot be enabled without this.
      await sides.runOnBoth(async (channel) => {
        await createClient(Auth, channel).userAdd({ name: "root", password: "pw-root" });
        await createClient(Auth, channel).userGrantRole({ user: "root", role: "root" });
      });
      let enabled = 0;
      for (let i = 0; i < STEPS; i++) {
        const on = auth.enabled;
        if (on) enabled++;
        const step = steps.next(on, good);
        const given: [string, string] = ["", ""];
        await sides.expectSameResult(
          `seed ${seed}, ${step.description}, auth ${on ? "on" : "off"}`,
          async (channel, side) => {
            // etcd 3.4 validates tokens even while auth is disabled.
            const token = on ? tokens.get(step.caller)?.[side] : undefined;
            const answer = normalizeResponse(
              await step.send(channel, token ? { headers: { token } } : {}),
            ) as { token?: string };
            if (step.issuesTokenFor === undefined) return answer;
            given[side] = answer.token!;
            return { ...answer, token: TOKEN.test(answer.token!) };
          },
        );
        if (given[0]) tokens.set(step.issuesTokenFor!, given);
      }
      // The test is only meaningful if auth was often enabled.
      expect(enabled).toBeGreaterThan(STEPS / 10);
    });
  }
});
