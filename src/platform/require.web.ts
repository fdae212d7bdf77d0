// The web build is a bundle, in which the bundler has already resolved every call of `require`.
import { unavailableOnWeb } from "./web-unavailable.ts";

const LACKS_REQUIRE: boolean = false;

export { LACKS_REQUIRE as lacksRequire };
export const createRequire = unavailableOnWeb("load a module by its path");
