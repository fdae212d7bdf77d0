import { expect, test } from "bun:test";
import { splitLine } from "./dispatch.ts";
import { subcommands } from "./table.ts";

test.each([
  ["-q -v 3 create cluster --name a", "create cluster", "-q -v 3 --name a"],
  ["load --name=a docker-image app:1 help", "load docker-image", "--name=a app:1 help"],
  ["--config - create -n cluster cluster", "create cluster", "--config - -n cluster"],
  ["help get nodes", "get nodes", "--help"],
  ["make cluster", "make", "cluster"],
])("%j is the command %j", (line, words, rest) => {
  expect(splitLine(line.split(" "))).toEqual({ words: words.split(" "), rest: rest.split(" ") });
});

test("every flag may come before its command", async () => {
  for (const { name, load } of subcommands)
    for (const [flag, { boolean }] of Object.entries((await load()).flags))
      expect(
        splitLine([`--${flag}`, ...(boolean ? [] : ["value"]), ...name.split(" ")]).words.join(" "),
        flag,
      ).toBe(name);
});
