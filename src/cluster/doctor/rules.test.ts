import { expect, test } from "bun:test";
import { about, ok, renderTable, warning, warningsIn } from "./rules.ts";

test("the warnings of the preflight checks are found among the other output of up", () => {
  const warnings = [
    about("overlay", warning("images go to a tmpfs", "apt-get install e2fsprogs")),
    about("selinux", warning("SELinux is enforcing")),
  ];
  const others = renderTable([about("runtime", ok("runc 1.1.5"))]);
  expect(warningsIn(`Starting ...\n${renderTable(warnings)}${others}Ready! Enjoy\n`)).toBe(
    renderTable(warnings),
  );
  expect(warningsIn(others)).toBe("");
});
