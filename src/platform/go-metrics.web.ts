// Web APIs do not measure the heap or threads, so the web build has no go_* metrics.

export const runtimeMetrics = (): string => "";
