/** Replaces a method of a class for all of its objects. Returns the function that restores it. */
export function patched<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  other: (right: T[K]) => T[K],
): () => void {
  const right = prototype[name];
  prototype[name] = other(right);
  return () => {
    prototype[name] = right;
  };
}

/** One function that removes several patches, the last one first. */
export function allOf(...ends: readonly ((() => void) | undefined)[]): () => void {
  return () => ends.toReversed().forEach((end) => end?.());
}
