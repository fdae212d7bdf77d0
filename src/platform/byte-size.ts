// Formats sizes in binary units for messages and the web console.

export const MIB = 2 ** 20;
export const GIB = 2 ** 30;

export const formatMebibytes = (bytes: number, decimals = 0): string =>
  `${(bytes / MIB).toFixed(decimals)} MiB`;

/** Uses the largest unit that fits: "512 B", "3 KiB", "1.5 GiB". */
export function formatBytes(bytes: number): string {
  if (bytes >= GIB) return `${(bytes / GIB).toFixed(1)} GiB`;
  if (bytes >= MIB) return formatMebibytes(bytes);
  return bytes >= 1024 ? `${Math.round(bytes / 1024)} KiB` : `${Math.round(bytes)} B`;
}

/**
 * Below 1 GiB, rounds down to whole MiB, so that a nearly full disk never appears to meet a
 * threshold.
 */
export const formatFreeSpace = (bytes: number): string =>
  bytes < GIB ? formatMebibytes(bytes - (bytes % MIB)) : formatBytes(bytes);
