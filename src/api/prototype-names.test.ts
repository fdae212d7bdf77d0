// The members of Object.prototype are ordinary words in users' input.
import { expect, test } from "bun:test";
import { parse } from "./cel/parser.ts";
import { bodyFormat, negotiate, patchFormat } from "./codec/media.ts";
import { labelSelectorAsSelector, parseLabelSelector } from "./rules/selectors.ts";

test.each(["constructor", "toString", "valueOf"])(
  "%s is a field name in CEL, and no operator of a selector",
  (word) => {
    expect(parse(`self.${word}`, { hasBind: false, hasSortBy: true })).toHaveProperty("expr");
    expect(() => parseLabelSelector(`a ${word} b`)).toThrow(`found '${word}', expected`);
    expect(() =>
      labelSelectorAsSelector({ matchExpressions: [{ key: "a", operator: word }] }),
    ).toThrow("not a valid label selector operator");
  },
);

test.each(["constructor", "__proto__"])("%s is no media type", (word) => {
  expect(negotiate(word, { formats: ["json"] })).toBeUndefined();
  expect(bodyFormat(word)).toBeUndefined();
  expect(patchFormat(word)).toBeUndefined();
});
