// Tests authentication on a member that lags behind.
import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { AuthChange, AuthInfo } from "../auth/types.ts";
import type { Member } from "../member/member.ts";
import { Refused } from "../mvcc/errors.ts";
import { StateMachine } from "../state/machine.ts";
import { bytes, failure, TestServer } from "../testing/served.ts";
import { Authenticator } from "./authenticator.ts";

const setup: AuthChange[] = [
  { do: "userAdd", user: "root", password: "h", noPassword: false },
  { do: "userGrant", user: "root", role: "root" },
  { do: "userAdd", user: "alice", password: "h", noPassword: false },
  { do: "enable" },
];

/** A member that only catches up at a read barrier. */
class LaggingMember {
  readonly state = new StateMachine();
  readonly committed: AuthChange[] = [];
  readonly clock = new SimulatedClock();
  barriers = 0;
  readonly consensus = {
    readBarrier: async () => {
      this.barriers++;
      this.catchUp();
    },
  };

  constructor(changes: AuthChange[]) {
    this.committed.push(...changes);
    this.catchUp();
  }

  catchUp(): void {
    for (const change of this.committed.splice(0)) {
      this.state.apply(this.state.index + 1, 1, { type: "auth", change }, this.clock.elapsed());
    }
  }

  authenticator(): Promise<Authenticator> {
    return Authenticator.open(this as unknown as Member);
  }
}

const call = (token?: string) =>
  ({ requestHeaders: new Headers(token === undefined ? {} : { token }) }) as HandlerContext;

test("a token from another member is awaited, and one with an already applied index is rejected immediately", async () => {
  const member = new LaggingMember(setup);
  const authenticator = await member.authenticator();
  const at = member.state.index + 1;
  member.committed.push({ do: "authenticate", user: "alice", token: "t" });
  expect(await authenticator.authenticate(call(`t.${at}`))).toEqual({
    user: "alice",
    revision: member.state.auth.revision,
  });
  expect(member.barriers).toBe(1);
  expect(authenticator.authenticate(call(`t.${at}`))).toEqual({
    user: "alice",
    revision: member.state.auth.revision,
  });
  expect(() => authenticator.authenticate(call(`u.${at}`))).toThrow(
    "etcdserver: invalid auth token",
  );
  expect(() => authenticator.authenticate(call("nonsense"))).toThrow(
    "etcdserver: invalid auth token",
  );
  expect(member.barriers).toBe(1);
  expect(await failure(Promise.resolve(authenticator.authenticate(call(`u.${at + 5}`))))).toContain(
    "invalid auth token",
  );
  expect(member.barriers).toBe(2);
});

test("a request with an old auth revision is retried with the new one", async () => {
  const member = new LaggingMember([...setup, { do: "authenticate", user: "alice", token: "t" }]);
  const authenticator = await member.authenticator();
  const tried: AuthInfo[] = [];
  const answer = await authenticator.runAsCaller(call(`t.${member.state.index}`), async (by) => {
    tried.push(by);
    if (tried.length === 1) member.committed.push({ do: "roleAdd", role: "r" });
    member.catchUp();
    if (by.revision < member.state.auth.revision) throw new Refused("auth-old-revision");
    return "done";
  });
  expect([answer, tried.map((by) => by.revision)]).toEqual(["done", [4, 5]]);
  const always = authenticator.runAsCaller(call(`t.${member.state.index - 1}`), async () => {
    throw new Refused("auth-old-revision");
  });
  expect(await failure(always)).toContain("revision of auth store is old");
});

test("with a simple token, changes of other roles in between are not noticed", async () => {
  await using s = await TestServer.start();
  await s.enableAuthWithUsers();
  const [alice, root] = [await s.token("alice", "apw"), await s.token("root", "pw")];
  const puts = Array.from({ length: 200 }, (_, i) =>
    failure(s.kv.put({ key: bytes(`a${i}`) }, alice)),
  );
  const roles = Array.from({ length: 20 }, (_, i) =>
    failure(s.auth.roleAdd({ name: `role${i}` }, root)),
  );
  const more = Array.from({ length: 200 }, (_, i) =>
    failure(s.kv.put({ key: bytes(`a${i}`) }, alice)),
  );
  expect(new Set(await Promise.all([...puts, ...roles, ...more]))).toEqual(new Set([undefined]));
});
