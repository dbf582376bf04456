/** A line whose id is taken may be stored already, by an earlier release or by an import from another place. */
import { EngramError } from '@engram/kernel';
import { inBatches } from '@engram/common/in-batches';
import type { Terminal } from '@engram/terminal';
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import { lineOf, type Line } from './chunks.js';
import { hasTimes, withTimes } from './draft-times.js';
import { isObject, type Fields } from './entries.js';
import { recordedKeys } from './ids.js';
import { withRetries } from './retry.js';
import type { Sender } from './send.js';
import { requestsAtOnce } from './tombstones.js';

interface Parts {
  readonly cli: Terminal;
  readonly node: ApiClient;
  readonly sender: Sender;
  /** Where every memory goes, whatever it says. */
  readonly space: string | undefined;
}

/** Sends the other bodies that a line may have been stored with. Its id is taken, so that stores nothing. */
export async function settleConflicts(parts: Parts, results: Map<Line, BatchLine>): Promise<void> {
  await sendAgain(parts, results, async ({ bareFields }) => bareFields);
  await sendAgain(parts, results, async ({ fields, utcTimes }) => utcTimes && withTimes(fields, utcTimes));
  await sendAgain(parts, results, async ({ earlierFields }) => earlierFields);
  const zoned = new Set<Line>();
  await sendAgain(parts, results, async (line) => {
    const stored = await storedUnder(parts, line);
    if (stored !== undefined && !hasTimes(stored, line.localTimes ?? {})) zoned.add(line);
    return withStoredOrigin(line, stored);
  });
  // The report says of a hashed id that its memory keeps what it has.
  await sendAgain(parts, results, async (line) => {
    if (line.isDerived || line.released === undefined) return undefined;
    const bareFields = { ...(line.bareFields ?? line.fields), ...line.released };
    return withStoredOrigin({ ...line, bareFields }, await storedUnder(parts, line)) ?? bareFields;
  });
  for (const line of zoned) results.set(line, namingZone(results.get(line)!));
}

/** Another zone and an edited time look alike, so the line is still refused. */
function namingZone(result: BatchLine): BatchLine {
  const { error } = result;
  if (error?.code !== 'id_conflict') return result;
  const cause = 'Its times differ. If they have no zone and were imported in another one, set TZ to that zone.';
  return { ...result, error: { ...error, message: `${error.message} ${cause}` } };
}

async function sendAgain(
  { sender, space }: Parts,
  results: Map<Line, BatchLine>,
  fieldsOf: (line: Line) => Promise<Fields | undefined>,
): Promise<void> {
  const conflicts = [...results].flatMap(([line, { error }]) => (error?.code === 'id_conflict' ? line : []));
  const others = new Map<Line, Line>();
  await inBatches(conflicts, requestsAtOnce, async (line) => {
    const fields = await fieldsOf(line);
    const other = fields && lineOf({ ...line, fields }, space, line.sentId);
    if (other?.kind === 'draft') others.set(other, line);
  });
  const answers = new Map<Line, BatchLine>();
  await sender.send([...others.keys()], answers);
  for (const [other, line] of others) results.set(line, answers.get(other)!);
}

type Stored = Awaited<ReturnType<ApiClient['get']>>;

function storedUnder({ cli, node }: Parts, line: Line): Promise<Stored | undefined> {
  return withRetries(cli, () => node.get(String(line.sentId), line.space)).catch((error: unknown) => {
    if (error instanceof EngramError && !error.retryable) return undefined;
    throw error;
  });
}

/** The body of a line with the origin and the zone that the memory under its id has. Undefined if it would be a body that was sent. */
function withStoredOrigin(line: Line, stored: Stored | undefined): Fields | undefined {
  const origin = Object.entries(stored?.metadata ?? {}).filter(([key]) => recordedKeys.includes(key));
  const isInUtc = stored !== undefined && line.utcTimes !== undefined && hasTimes(stored, line.utcTimes);
  const fields = withTimes(line.bareFields ?? line.fields, isInUtc ? line.utcTimes : undefined);
  if (origin.length === 0) return isInUtc ? fields : undefined;
  const own = isObject(fields['metadata']) ? fields['metadata'] : {};
  return { ...fields, metadata: { ...own, ...Object.fromEntries(origin) } };
}
