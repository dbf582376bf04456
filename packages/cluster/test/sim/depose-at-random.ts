import { LapseWatch } from '../../src/core/turns/lapse-watch.js';
import { patched } from '../../src/testing/patched.js';

/** Safety must not depend on the failure detector, so trials let it depose healthy nodes. Returns what restores it. */
export function deposeAtRandom(errs: () => boolean): () => void {
  return patched(
    LapseWatch.prototype,
    'hasLapsed',
    (right) =>
      function (this: LapseWatch, node, now) {
        return right.call(this, node, now) || errs();
      },
  );
}
