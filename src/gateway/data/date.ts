// The Date header.
import { fieldValue } from "../../rpc/model/fields.ts";

let date = { second: 0, text: "" };

/** A proxy adds Date to a response that lacks it (RFC 9110, section 6.6.1). */
export function withDate(fields: readonly string[]): readonly string[] {
  if (fieldValue(fields, "date") !== undefined) return fields;
  const second = Math.floor(Date.now() / 1000);
  if (date.second !== second) date = { second, text: new Date(second * 1000).toUTCString() };
  return [...fields, "date", date.text];
}
