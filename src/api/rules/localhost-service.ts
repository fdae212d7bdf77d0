/**
 * Cluster DNS resolves NAME.localhost to this Service, so that pods can reach the gateway under the
 * same host names as the user does.
 */
export const localhostService = { namespace: "kube-system", name: "kubun-localhost" } as const;
