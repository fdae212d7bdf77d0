// Parsers of the values of cluster settings. Each throws an Error that says what would be right.
import { isIP } from "node:net";
import type { Option } from "../../api/options/option.ts";

/** A list whose items `check` validates and normalizes. */
export const checkedList = (option: Option<readonly string[]>, check: (item: string) => string): Option<readonly string[]> => ({
  ...option,
  parse: (text) => option.parse(text).map(check),
});

const DNS_NAME = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$/;

/** An IP address, or a DNS name that may begin with a wildcard. */
export function hostName(text: string): string {
  const name = text.toLowerCase();
  if (isIP(name) !== 0 || (name.length <= 253 && DNS_NAME.test(name.replace(/^\*\./, "")))) return name;
  throw new Error(`${JSON.stringify(text)} must be an IP address or a DNS name, without a scheme or port`);
}
