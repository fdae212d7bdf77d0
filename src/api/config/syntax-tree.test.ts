import { expect, test } from "bun:test";
import { parseTree } from "./syntax-tree.ts";

test("an ID that looks like a huge float stays a string when a kubeconfig is rewritten", () => {
  const { document } = parseTree("id: 3e912345\nlimit: .inf\n", "preserving");
  expect(document.get("id")).toBe("3e912345");
  expect(document.toString()).toBe('id: "3e912345"\nlimit: .inf\n');
});
