/** Which releases are too old for a cluster with this one, and what nodes and the command line say about them. */

const wayOut = 'upgrade to 0.9.0 first, or stop all nodes and start the new release on each';

/** For a client that finds such a node. */
export const olderNodesHint = `Upgrade the nodes before their clients: ${wayOut}.`;

/** A node with the release that it runs. */
export interface IncompatibleNode {
  readonly id: string;
  readonly release: string;
}

/**
 * The release of a node that is too old, from the version that it publishes. Undefined for any other node. A server publishes
 * its release. A library node publishes a number, which is below 5 before 0.9.0, and may add a mark such as `+clients`.
 */
export function incompatibleRelease(version: string): string | undefined {
  if (/^0\.[1-8]\./.test(version)) return version;
  return /^[1-4](\+|$)/.test(version) ? '0.8.0 or earlier' : undefined;
}

export function incompatibleReason(nodes: readonly IncompatibleNode[]): string {
  const named = nodes.map(({ id, release }) => `${id} runs ${release}`).join(', ');
  return `${named}, and this release refuses nodes before 0.9.0: ${wayOut}`;
}
