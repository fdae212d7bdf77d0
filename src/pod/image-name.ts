import { InvalidReference, parseReference } from "../api/rules/image-reference.ts";

/** Returns the message of the wait reason InvalidImageName, or undefined if the name is valid. */
export function imageNameError(image: string): string | undefined {
  try {
    parseReference(image);
    return undefined;
  } catch (error) {
    if (!(error instanceof InvalidReference)) throw error;
    const name = JSON.stringify(image);
    return `Failed to apply default image tag ${name}: couldn't parse image name ${name}: ${error.reason}`;
  }
}
