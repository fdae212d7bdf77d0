/** The rtm_protocol of flannel's routes. It is unassigned in iproute2's rt_protos. */
export const FLANNEL_ROUTE_PROTOCOL = "107";
