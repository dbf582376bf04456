/** What our own packages need to behave inside another program. It may change in any release. */

export { inContextOfCaller, methodsInContextOfCaller } from './async-context.js';
export { checkSignal, onAbort } from './caller-signal.js';
export { checkSpelling } from './check-spelling.js';
export { requireInstalled, resolveInstalled, withGlobalRequire } from './installed.js';
