/** The server shares the messages of a node, which name its commands and configuration keys. A program has options instead. */
import { EngramError } from '@engram/kernel';

const replacements: readonly (readonly [RegExp, string])[] = [
  [
    /waiting for a cluster to join; form one .*/,
    'a cluster to join; to form a new one, set `expect`, or list each node in its own `join` too',
  ],
  [/Remove node\.id \(or --node-id\) to continue as (\S+),/, 'Set id to $1,'],
  [/\bnode\.id is /, 'id is '],
  [/\bcluster\.name (is|to) /, 'cluster $1 '],
  [/; its memories can be exported and imported| with --data-dir/, ''],
  [/ copies, and this space has /, ' copies, and this partition has '],
  [/^Omit ack: the response /, 'Omit ack: the result '],
  [/`engram status` shows what is missing/, 'each needs a node of its own'],
  [/^Add a node, or undrain one,/, 'Add a node,'],
  [/(replicas per partition) \(factor \d+\)/, '$1'],
  [/or lower the factor to .* force=true .*/, 'and try again.'],
  [/GET \/api\/v1\/cluster\/nodes lists /, 'members() lists '],
  [/decommission them\. GET \/api\/v1\/cluster\/nodes .*/, 'remove them with removeNode().'],
  [/GET \/api\/v1\/cluster\/health says /, '`waitsFor` says '],
  [/GET \/api\/v1\/cluster\/replication\/status names the voters/, 'members() shows which nodes are alive'],
  [/run `engram upgrade finalize`/, 'call finalizeUpgrade()'],
  [/that `engram cluster health` shows on another node/, 'from that file on another node'],
  [/another bootstrap_expect:/, 'another `expect`:'],
];

export function inLibraryWords(text: string): string {
  return replacements.reduce((result, [phrase, words]) => result.replace(phrase, words), text);
}

export function rethrowInLibraryWords(error: unknown): never {
  if (!(error instanceof EngramError)) throw error;
  const [message, hint] = [inLibraryWords(error.message), inLibraryWords(error.hint)];
  if (message === error.message && hint === error.hint) throw error;
  throw new EngramError(error.code, message, {
    hint,
    details: error.details,
    ...('cause' in error && { cause: error.cause }),
  });
}
