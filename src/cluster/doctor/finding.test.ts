import { expect, test } from "bun:test";
import { type Check, ok, renderChecks, warning, warningsIn } from "./finding.ts";

test("the warnings of the preflight checks are found among the other output of up", () => {
  const warnings: Check[] = [
    { name: "overlay", ...warning("images go to a tmpfs", "apt-get install e2fsprogs") },
    { name: "selinux", ...warning("SELinux is enforcing") },
  ];
  const others = renderChecks([{ name: "runtime", ...ok("runc 1.1.5") }]);
  expect(warningsIn(`Starting ...\n${renderChecks(warnings)}${others}Ready! Enjoy\n`)).toBe(
    renderChecks(warnings),
  );
  expect(warningsIn(others)).toBe("");
});
