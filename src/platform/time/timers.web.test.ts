import { expect, spyOn, test } from "bun:test";
import { nextTurn } from "./timers.web.ts";

test("where the runtime has setImmediate, the next turn follows the microtasks and needs no timeout", async () => {
  using timeouts = spyOn(globalThis, "setTimeout");
  const turn = nextTurn();
  expect(await Promise.race([turn, Promise.resolve("microtask")])).toBe("microtask");
  await turn;
  expect(timeouts).not.toHaveBeenCalled();
});
