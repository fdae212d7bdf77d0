/** Milliseconds after which a warning that still applies is repeated. Events expire after an hour. */
export const WARNING_PERIOD = 1_800_000;
