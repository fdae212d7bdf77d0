import { expect, test } from "bun:test";
import { ComponentGroup, type Member } from "./component-group.ts";

function recording() {
  const events: string[] = [];
  const member = (name: string, overrides: Partial<Member> = {}): Member => ({
    name,
    start: () => events.push(`start ${name}`),
    async stop() {
      events.push(`stopping ${name}`);
      await Promise.resolve();
      events.push(`stopped ${name}`);
    },
    ...overrides,
  });
  return { events, member, group: new ComponentGroup<Member>() };
}

const fail = () => Promise.reject(new Error("broken"));

test("stages stop once, in reverse order, and the members of a stage concurrently", async () => {
  const { events, member, group } = recording();
  await group.start(member("store"));
  await group.startTogether([member("a"), member("b")]);
  await Promise.all([group.stop(), group.stop()]);
  expect(events.join(", ")).toBe(
    "start store, start a, start b, stopping a, stopping b, stopped a, stopped b, stopping store, stopped store",
  );
});

test("a failed start stops the failed member and those before it, and nothing starts afterwards", async () => {
  const { events, member, group } = recording();
  const start = group.rollBackOnError(async () => {
    await group.start(member("store"));
    await group.start(member("api", { start: fail }));
  });
  await expect(start).rejects.toThrow("broken");
  await expect(group.start(member("late"))).rejects.toThrow("late was not started");
  expect(events.join(", ")).toBe(
    "start store, stopping api, stopped api, stopping store, stopped store",
  );
});

test("a member that fails to stop does not keep the others running", async () => {
  const { events, member, group } = recording();
  group.adopt(member("store"), member("api", { stop: fail }));
  await group.stop();
  expect(events).toEqual(["stopping store", "stopped store"]);
});

test("the group is ready when every member is", () => {
  const { member, group } = recording();
  group.adopt(member("store", { notReady: () => undefined }), member("loop"));
  expect(group.notReady()).toBeUndefined();
  group.adopt(member("api", { notReady: () => "loading" }));
  expect(group.notReady()).toBe("api: loading");
});
