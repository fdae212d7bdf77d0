import { ipAddress } from "./ip-address.ts";

export const ipAddressV1beta1: typeof ipAddress = {
  ...ipAddress,
  beta: { deprecatedSince: "1.34" },
};
