import { setFlagsFromString } from 'node:v8';
import { isNodeJs } from '../../node/runtime.js';

/**
 * For a process that is only a node, before its thread starts. An application that holds a node decides about V8 itself. The start
 * takes a little longer, because Node.js can use its own cached code only under the default flags.
 */
export function tuneV8ForNode(): void {
  if (!isNodeJs()) return;
  // Once some calls have had to wait, V8 would allocate all further ones in the old generation.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // It discards the optimized code of a node that rests for a few seconds.
  setFlagsFromString('--no-memory-reducer');
  // For `noteMessage`.
  setFlagsFromString('--expose-gc');
}
