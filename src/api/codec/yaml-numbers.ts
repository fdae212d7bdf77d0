// Makes the YAML parser recognize the same unquoted scalars as numbers that go-yaml does. The
// default YAML 1.1 patterns wrongly match strings such as "." and "e2", and do not match the octal
// form 0o644.
import type { ScalarTag, Tags } from "yaml";

const NUMBER_START = /[-+]?(?:0x_*[\da-fA-F]|0b_*[01]|0(?![xb])|[1-9]|\.\d|\.[iInN])/;

const octal: ScalarTag = {
  tag: "tag:yaml.org,2002:int",
  default: true,
  test: /^[-+]?0[oO]_*[0-7][0-7_]*$/,
  resolve(text, _, { intAsBigInt }) {
    const value = BigInt(text.replace(/[-+_]/g, "")) * (text.startsWith("-") ? -1n : 1n);
    return intAsBigInt ? value : Number(value);
  },
};

/** Returns the YAML 1.1 tags with their int and float patterns adjusted to match go-yaml. */
export function withGoNumbers(tags: Tags): Tags {
  const narrowed = tags.map((tag) =>
    typeof tag !== "string" && /:(int|float)$/.test(tag.tag) && "test" in tag && tag.test
      ? { ...tag, test: new RegExp(`^(?=${NUMBER_START.source})${tag.test.source}`) }
      : tag,
  );
  return [...narrowed, octal];
}
