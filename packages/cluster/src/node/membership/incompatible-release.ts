/** Which releases are too old for a cluster with this one, and what nodes and the command line say about them. */

/** A node with the release that it runs. */
export interface IncompatibleNode {
  readonly id: string;
  readonly release: string;
}

/**
 * The release of a node that is too old, from what it publishes. Undefined for any other node. A library node publishes a number
 * in place of its release, and those of 0.4.0 to 0.7.0 share the number 3.
 */
export function incompatibleRelease(version: string, newestFormat = 1): string | undefined {
  if (/^0\.[1-5]\./.test(version)) return version;
  if (version === '1') return newestFormat === 1 ? '0.1.0' : '0.2.0';
  if (version === '2') return '0.3.0';
  return version === '3' && newestFormat === 4 ? '0.4.0' : undefined;
}

/** Whether library nodes of 0.5.0 publish this version, as do those of 0.6.0 and 0.7.0. */
export function isSharedVersion(version: string): boolean {
  return version === '3' || version === '3+clients';
}

export function incompatibleReason(nodes: readonly IncompatibleNode[]): string {
  const named = nodes.map(({ id, release }) => `${id} runs ${release}`).join(', ');
  return `${named}, and this release refuses nodes before 0.6.0: stop all nodes and start the new release on each, or upgrade in steps, to 0.7.0 first`;
}
