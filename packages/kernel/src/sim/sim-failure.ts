import { EngramError } from '../errors.js';
import { describeValue } from '../describe-value.js';
import { isError, recogniseCopies } from '../realms.js';
import { seconds } from './transcript.js';

/**
 * An error that the code of a node or a check threw, with its place in the run and the seed that replays it. `cause` is
 * the thrown value.
 */
export class SimFailure extends EngramError {
  static {
    recogniseCopies(this, 'SimFailure');
  }

  override readonly name: string = 'SimFailure';

  constructor(thrown: unknown, seed: string, event: number, atUs: number, node: string | undefined) {
    const what = isError(thrown) ? thrown.message : describeValue(thrown);
    const where = `seed ${seed}, event ${event}, at ${seconds(atUs).trimStart()}${node === undefined ? '' : `, node ${node}`}`;
    super('assertion_failed', `${what} (${where})`, {
      cause: thrown,
      hint: `Run the same scenario with seed ${seed} to see it again.`,
      details: { seed, event, atUs, ...(node === undefined ? {} : { node }) },
    });
  }
}
