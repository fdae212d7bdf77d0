/** The release of flannel that `kubun flannel` stands in for. */
export const FLANNEL_VERSION = "0.28.9";
