export { deviceClass as deviceClassV1beta2 } from "./device-class.ts";
