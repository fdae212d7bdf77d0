/** A value in a route or an annotation that cannot be served. */
export class UnsupportedValue extends Error {}

/** A request that gets a 400, with the message as its reason. */
export class BadRequest extends Error {}
