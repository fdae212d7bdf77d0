import type * as v1beta1 from "../../../api/gen/resource/v1beta1.ts";
import { deviceClass } from "./device-class.ts";
import { classSpecs, v1beta1Strategy } from "./v1beta1-conversion.ts";

export const deviceClassV1beta1 = v1beta1Strategy<v1beta1.DeviceClass>(classSpecs, deviceClass);
