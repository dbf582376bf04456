/** The times in the fields of a draft. They are moved to the zone of this machine only after its id has been made. */
import { metadataKeys } from '@engram/memory/internal/choices';
import { isObject, type Draft, type Fields, type Times } from './entries.js';

export function inLocalZone(draft: Draft): Draft {
  const { fields, localTimes = {} } = draft;
  if (hasTimes(fields, localTimes)) return draft;
  const { when, expires } = timesIn(fields);
  return { ...draft, fields: withTimes(fields, localTimes), utcTimes: { when, expires } };
}

export function timesIn({ when, metadata }: Fields): Times {
  const expires = isObject(metadata) ? metadata[metadataKeys.expiresAt] : undefined;
  return { ...(typeof when === 'string' && { when }), ...(typeof expires === 'string' && { expires }) };
}

export function hasTimes(fields: Fields, { when, expires }: Times): boolean {
  const own = timesIn(fields);
  return (when ?? own.when) === own.when && (expires ?? own.expires) === own.expires;
}

export function withTimes(fields: Fields, { when, expires }: Times = {}): Fields {
  return {
    ...fields,
    ...(when !== undefined && { when }),
    ...(expires !== undefined && {
      metadata: { ...(fields['metadata'] as Fields), [metadataKeys.expiresAt]: expires },
    }),
  };
}
