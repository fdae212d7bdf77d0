import { expect, test } from "bun:test";
import { constants } from "node:os";
import { isRefusal, Losses } from "./losses.ts";
import { bytes } from "./testing.ts";

test("a file that cannot be stored is left out, but a full or failing disk is an error", () => {
  const { ENAMETOOLONG, ENOSPC, EIO } = constants.errno;
  const errors = [
    { errno: -ENAMETOOLONG },
    { code: "ERR_OUT_OF_RANGE" },
    { errno: -ENOSPC },
    { errno: -EIO },
    {},
  ];
  expect(errors.map((fields) => isRefusal(Object.assign(new Error(), fields)))).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
});

test("each kind of loss has one warning, with its first file and the number of others", () => {
  const losses = new Losses();
  for (const path of "abc") losses.addProperty("the owner", bytes(path));
  losses.addAttribute("user.x", bytes("d"));
  losses.addFile(bytes("e"));
  expect(losses.notes().map((line) => line.split(": ").at(-1))).toEqual([
    'the owner of "a" and 2 other files.',
    'the extended attribute "user.x" of "d".',
    '"e".',
  ]);
});
