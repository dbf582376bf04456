/** The limit of `openMemoryStore`, if none is given. */
const spacesMaxDefault = 100_000;
const warnedShare = 0.9;

/** The warning of a node that has nearly as many spaces as it may. */
export function spaceLimitWarning(spaces: number, limit = spacesMaxDefault): string | undefined {
  if (spaces < warnedShare * limit) return undefined;
  return `this node has ${spaces} spaces, and refuses new ones from ${limit}; raise memory.max_spaces, or delete spaces`;
}
