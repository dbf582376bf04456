import { EngramError, type NodeId } from '@engram/kernel';

const off = 'POST /api/v1/cluster/force-minority-mode with {"enabled": false}';

/** How the mode ends. */
export const minorityModeHint = `To let this node take writes again, turn the mode off: ${off}.`;

/** Why a node in minority mode is not ready. */
export const minorityModeReason = `minority mode is on: the node takes no writes itself, but serves reads and forwards writes; ${off} ends it`;

/** The answer to a write that no other node can take. */
export function refusedInMinorityMode(node: NodeId): EngramError {
  return new EngramError(
    'unavailable',
    `Node ${node} is in minority mode, so it takes no writes, and no other node has taken this space over yet.`,
    {
      hint: `Try again in a moment, on any node. If the error persists, turn the mode off on ${node}: ${off}.`,
      details: { reason: 'minority-mode', node },
    },
  );
}
