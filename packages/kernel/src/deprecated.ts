/** Names of release af5a3e8. */
import { describeValue } from './describe-value.js';

/** @deprecated Use `describeValue`. */
export const shown = describeValue;
