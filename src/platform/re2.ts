// A module of its own, so that go-regex.ts can load the engine on first use.
export { RE2JS } from "re2js";
