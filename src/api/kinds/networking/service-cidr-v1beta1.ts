import { serviceCidr } from "./service-cidr.ts";

export const serviceCidrV1beta1: typeof serviceCidr = {
  ...serviceCidr,
  beta: { deprecatedSince: "1.34" },
};
