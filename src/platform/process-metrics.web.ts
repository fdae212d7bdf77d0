// Web APIs do not measure a process, so the web build has no process_* metrics.

export const startTimeMetric = (): string => "";
export const processMetrics = (): string => "";
