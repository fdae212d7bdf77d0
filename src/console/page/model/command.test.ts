import { expect, test } from "bun:test";
import { splitCommand } from "./command.ts";

test.each([
  ["  ls   -l ", ["ls", "-l"]],
  [`sh -c 'echo "a  b" $HOME'`, ["sh", "-c", 'echo "a  b" $HOME']],
  [String.raw`a\ b "c\"d\n" e''f ""`, ["a b", String.raw`c"d\n`, "ef", ""]],
  ["echo 'a", undefined],
  ["echo a\\", undefined],
])("the command %s is split as a shell would", (line, words) => {
  expect(splitCommand(line)).toEqual(words);
});
