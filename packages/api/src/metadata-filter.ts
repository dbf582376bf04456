import { describeValue, EngramError } from '@engram/kernel';

/** Reads a filter as queries and the command line write it. @throws EngramError `invalid_argument` */
export function parseMetadataFilter(fields: readonly string[]): Record<string, string> {
  const filter = new Map<string, string>();
  for (const field of fields) {
    const at = field.indexOf('=');
    const [key, value] = [field.slice(0, at), field.slice(at + 1)];
    if (at < 0) throw refused(`${describeValue(field)} names no value`, 'Write key=value, such as written_by=ada.');
    if ((filter.get(key) ?? value) !== value)
      throw refused(`names two values of ${describeValue(key)}, and no memory has both`, 'Ask once for each value.');
    filter.set(key, value);
  }
  return Object.fromEntries(filter);
}

function refused(complaint: string, hint: string): EngramError {
  return new EngramError('invalid_argument', `the metadata filter ${complaint}`, {
    hint,
    details: { field: 'metadata' },
  });
}
