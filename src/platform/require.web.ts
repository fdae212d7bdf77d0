// The web build is a bundle, in which the bundler has already resolved every call of `require`.
import { unavailableOnWeb } from "./web-unavailable.ts";

export const lacksRequire: boolean = false;
export const createRequire = unavailableOnWeb("load a module by its path");
