// test/differential/http/ has the rules that are Go's.
import { expect, test } from "bun:test";
import { redirectOf } from "./redirects.ts";
import type { Hop } from "./request.ts";

const hopWith = (method: string): Hop => ({
  method,
  url: new URL("https://a.test/?token=secret"),
  fields: [["authorization", "Bearer secret"]],
});

test.each([302, 307])(
  "a %d from HTTPS to HTTP takes only a read, without credentials",
  (status) => {
    const response = Response.redirect("http://a.test/", status);
    const get = hopWith("GET");
    const post = hopWith("POST");
    expect(redirectOf(response, get, get)).toMatchObject({ method: "GET", fields: [] });
    expect(redirectOf(response, post, post)).toBeUndefined();
    expect(redirectOf(response, get, post)).toBeUndefined();
  },
);
