// Errors reach logs, Events and CI output, so none repeats a Secret's content.

/** Stands for a Secret's content in a message. */
export const REDACTED = "<secret contents redacted>";

export const isSecret = (object: { apiVersion?: unknown; kind?: unknown }): boolean =>
  object.kind === "Secret" && object.apiVersion === "v1";
