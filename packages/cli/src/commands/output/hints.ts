/** Translates hints, which name routes, parameters and options, to commands and options of the command line. */
import { errorCodes, type EngramError, type ErrorCode } from '@engram/kernel';

/** The commands that correspond to routes. */
export const commandOfRoute: Readonly<Record<string, string>> = {
  'POST /api/v1/cluster/rebalance/resume': 'engram cluster rebalance --resume',
  'POST /api/v1/memory': 'engram store',
  'GET /api/v1/cluster/health': 'engram cluster health',
  'GET /api/v1/cluster/nodes': 'engram members',
  'GET /api/v1/spaces': 'engram spaces',
  'GET /readyz': 'engram status',
};
const minorityModeOff = 'POST /api/v1/cluster/force-minority-mode with {"enabled": false}';
const routes = new RegExp(`(?:${Object.keys(commandOfRoute).join('|')})(?![\\w/])`, 'g');

/** Replaces the default hint of an error code. */
const hintOfCode: Partial<Record<ErrorCode, string>> = {
  node_not_found: 'List the nodes with `engram members`.',
  overloaded: 'Try again in a moment.',
  unavailable: 'Try again in a moment; `engram members` shows which nodes are gone.',
  copy_behind: 'Try again in a moment; replicas catch up automatically.',
  deadline_exceeded:
    'Allow it more time with --timeout. A write may still have happened: repeat it with the same --id or --idempotency-key.',
  not_ready: 'Wait until `engram status` says that the node is healthy.',
  not_primary: 'Ask another node with --url.',
};

/** @returns the hint of an error from a node, in terms of the command line */
export function hintForPeople({ code, hint }: EngramError): string {
  return hint === errorCodes[code].hint ? (hintOfCode[code] ?? hint) : forPeople(hint);
}

/** Translates any sentence of a node in the same way. */
export function forPeople(text: string): string {
  return text
    .replace(minorityModeOff, '`engram cluster minority-mode off`')
    .replace(routes, (route) => `\`${commandOfRoute[route]}\``)
    .replace('send force=true', 'add --force')
    .replace('another data directory', 'another --data-dir');
}
