// Generated from proto/ by scripts/generate.ts. Do not edit.

/** An integer or a string, such as a port's number or name, or a count or percentage. */
export type IntOrString = number | string;
