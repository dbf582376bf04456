/** The account in sentences, which the command and the page print as they are. */
import type { Limit, Loss } from './account.js';
import type { Outcomes } from './service.js';

type Extent = Pick<Loss, 'partitions' | 'spaces'>;

const calls = ['writes', 'gets', 'recalls'] as const;
const present = {
  served: 'work',
  waiting: 'wait for a new primary',
  provisional: 'are provisional',
  partial: 'may be outdated',
  refused: 'fail',
} as const;
const conditional = {
  served: 'would work',
  waiting: 'would wait',
  provisional: 'would be provisional',
  partial: 'could be outdated',
  refused: 'would fail',
} as const;
/** More nodes than this are counted, and not named. */
const namedMax = 5;

/** @param all The partitions and spaces of the cluster. */
export function outcomesInWords(limits: readonly Limit[], all: Extent): string {
  if (limits.length === 0) return 'Writes, gets and recalls work.';
  const byEffect = Map.groupBy(limits, (limit) => clausesOf(limit, present));
  const sentences = [...byEffect].map(([effect, alike]) => {
    const partitions = alike.reduce((sum, limit) => sum + limit.partitions.length, 0);
    const spaces = alike.reduce((sum, limit) => sum + limit.spaces, 0);
    const hasExceptions = partitions === all.partitions && spaces < all.spaces;
    const where = hasExceptions
      ? `, in new spaces and in ${spaces} of the ${all.spaces} that exist`
      : extentInWords({ partitions, spaces }, all.partitions);
    return `${capitalized(effect)}${where}.`;
  });
  const everywhere = limits.reduce((sum, limit) => sum + limit.partitions.length, 0) === all.partitions;
  const unharmed = calls.filter((call) => limits.every((limit) => limit[call] === 'served'));
  if (!everywhere) sentences.push('All other calls work.');
  else if (unharmed.length > 0) sentences.push(`${capitalized(listed(unharmed, 'and'))} work.`);
  return sentences.join(' ');
}

/** A clause with the calls, the spaces and the cause. */
export function limitInWords(limit: Limit, partitions: number): string {
  const where = extentInWords({ partitions: limit.partitions.length, spaces: limit.spaces }, partitions);
  return `${clausesOf(limit, present)}${where}: ${limit.cause}`;
}

/** @param nodes How many nodes there are to lose. */
export function lossesInWords(
  losses: readonly Loss[],
  nodes: number,
  partitions: number,
  isAllServed: boolean,
): string {
  if (losses.length === 0)
    return isAllServed ? 'They would go on after the loss of any one node.' : 'One more loss would stop nothing else.';
  const byEffect = Map.groupBy(losses, (loss) => clausesOf(loss, conditional));
  const sentences = [...byEffect].map(([effect, alike]) => {
    const extent = {
      partitions: Math.max(...alike.map((loss) => loss.partitions)),
      spaces: Math.max(...alike.map((loss) => loss.spaces)),
    };
    const isUniform = alike.every((loss) => loss.partitions === extent.partitions && loss.spaces === extent.spaces);
    const where = extentInWords(extent, partitions, isUniform ? '' : 'up to ');
    return `After the loss of ${lostInWords(alike, nodes)}, ${effect}${where}.`;
  });
  return sentences.join(' ');
}

function lostInWords(losses: readonly Loss[], nodes: number): string {
  if (losses.length === nodes) return nodes === 1 ? 'this node' : 'any one node';
  if (losses.length > namedMax) return `one of ${losses.length} nodes`;
  const names = losses.map(({ node }) => node);
  return listed(names, 'or');
}

/** Names the calls that are not served, those with the same outcome together. */
function clausesOf(outcomes: Outcomes, verbs: Readonly<Record<keyof typeof present, string>>): string {
  const harmed = calls.filter((call) => outcomes[call] !== 'served');
  const byOutcome = Map.groupBy(harmed, (call) => outcomes[call]);
  return [...byOutcome].map(([outcome, alike]) => `${listed(alike, 'and')} ${verbs[outcome]}`).join(', and ');
}

/** Empty if all partitions are concerned. */
function extentInWords({ partitions, spaces }: Extent, all: number, bound = ''): string {
  if (partitions >= all) return bound === '' ? '' : ', in some or all partitions';
  if (partitions > 0) return ` in ${bound}${partitions} of ${all} partitions`;
  return ` in ${bound}${spaces} ${spaces === 1 ? 'space' : 'spaces'}`;
}

function listed(words: readonly string[], conjunction: string): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} ${conjunction} ${words.at(-1)}`;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
