/** What the server and the command line say about nodes of af5a3e8, whose protocol between nodes no later release speaks. */

export function incompatibleReason(nodes: readonly string[]): string {
  return `${nodes.join(', ')} ${nodes.length === 1 ? 'runs' : 'run'} the release af5a3e8, which cannot replicate with later releases, so a rolling upgrade is not possible: stop all nodes, install the new release on each, then start them with their data directories`;
}
