// Types that several kinds of Gateway API use.
import { GROUP } from "../model/api.ts";
import {
  int32,
  keyedList,
  object,
  oneOf,
  type Schema,
  string,
  stringAllowingEmpty,
  withDefault,
} from "./schema.ts";

const LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";
export const DOMAIN = `${LABEL}(\\.${LABEL})*`;
export const DOMAIN_PATH = `${DOMAIN}\\/[A-Za-z0-9\\/\\-._~%!$&'()*+,;=:]+`;
export const HOSTNAME = `^(\\*\\.)?${DOMAIN}$`;

export const group = stringAllowingEmpty(253, `^$|^${DOMAIN}$`);
export const kind = string(63, "^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$");
export const name = string(253);
export const namespace = string(63, `^${LABEL}$`);
export const domain = string(253, `^${DOMAIN}$`);
export const hostname = string(253, HOSTNAME);
export const port = int32(1, 65535);
export const controllerName = string(253, `^${DOMAIN_PATH}$`);

export const localRef = {
  "group!": [group, "API group of the object; empty for the core group."],
  "kind!": [kind, "Kind of the object."],
  "name!": [name, "Name of the object."],
} as const;

export const namespaceField = {
  namespace: [namespace, "Namespace of the object; by default that of the referring object."],
} as const;

/** The fields of a reference whose group and kind have defaults. */
export const refTo = (defaultGroup: string, defaultKind: string) =>
  ({
    group: [withDefault(group, defaultGroup), "API group of the object; empty for the core group."],
    kind: [withDefault(kind, defaultKind), "Kind of the object."],
    "name!": [name, "Name of the object."],
    ...namespaceField,
  }) as const;

export const parentRef = object({
  ...refTo(GROUP, "Gateway"),
  sectionName: [domain, "Attaches only to the listener with this name."],
  port: [port, "Attaches only to the listeners on this port."],
});

export const conditions: Schema = keyedList(
  "type",
  object({
    "type!": [
      stringAllowingEmpty(316, `^(${DOMAIN}/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$`),
      "What the condition is about.",
    ],
    "status!": [oneOf("True", "False", "Unknown"), "Whether it holds."],
    "reason!": [
      string(1024, "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$"),
      "The cause, for programs.",
    ],
    "message!": [stringAllowingEmpty(32768), "The cause, for people."],
    "lastTransitionTime!": [
      { type: "string", format: "date-time" },
      "When the status last changed.",
    ],
    observedGeneration: [
      { type: "integer", format: "int64", minimum: 0 },
      "The generation of the object that the condition describes.",
    ],
  }),
  8,
);

/** The conditions of an object that no controller has seen. */
export const pendingConditions = (...types: readonly string[]) =>
  types.map((type) => ({
    type,
    status: "Unknown",
    reason: "Pending",
    message: "Waiting for controller",
    lastTransitionTime: "1970-01-01T00:00:00Z",
  }));
