import { describe, expect, test } from 'vitest';
import { EngramError, errorCodes, OptionsError, type ErrorCode } from './errors.js';

const codes = Object.entries(errorCodes);

describe('codes', () => {
  test('the codes are exactly the published ones', () => {
    expect(codes.map(([code]) => code)).toEqual(
      (
        'invalid_argument unknown_field invalid_options invalid_config space_not_found memory_not_found node_not_found key_not_found route_not_found method_not_allowed host_not_allowed ' +
        'unauthenticated forbidden id_conflict id_forgotten precondition_failed runs_alone version_conflict idempotency_conflict embedding_dimension_mismatch payload_too_large unsupported_media_type overloaded ' +
        'capacity_exhausted disk_full log_failed log_damaged store_damaged data_directory_locked not_ready shutting_down deadline_exceeded ' +
        'unavailable not_primary copy_behind discovery_failed address_in_use assertion_failed internal'
      ).split(' '),
    );
  });

  test('exactly the temporary conditions are retryable', () => {
    const retryable = codes.filter(([, entry]) => entry.retryable).map(([code]) => code);
    expect(retryable).toEqual([
      'overloaded',
      'disk_full',
      'not_ready',
      'shutting_down',
      'deadline_exceeded',
      'unavailable',
      'not_primary',
      'copy_behind',
      'discovery_failed',
    ]);
  });

  test.each(codes)('%s has a meaning and a hint in whole sentences', (code, { meaning, hint }) => {
    expect(code).toMatch(/^[a-z]+(_[a-z]+)*$/);
    expect(meaning).toMatch(/^[A-Z][^.]+\.$/);
    expect(hint).toMatch(/^[A-Z].+\.$/);
  });
});

describe('EngramError', () => {
  test('it is an Error with a code, a hint and a retryable flag', () => {
    const error = new EngramError('disk_full', 'writing the log to /data/wal found no space left');
    expect(error).toBeInstanceOf(Error);
    expect(error).toMatchObject({
      name: 'EngramError',
      code: 'disk_full',
      retryable: true,
      hint: errorCodes.disk_full.hint,
      details: {},
    });
  });

  test('a hint in the options replaces the hint of the code', () => {
    expect(new EngramError('disk_full', 'no space', { hint: 'Delete old backups.' }).hint).toBe('Delete old backups.');
  });

  test('a cause is kept for logs, and absent when there is none', () => {
    const cause = new Error('ENOSPC');
    expect(new EngramError('disk_full', 'no space', { cause }).cause).toBe(cause);
    expect('cause' in new EngramError('disk_full', 'no space')).toBe(false);
  });

  test('toJSON returns neither stack nor cause', () => {
    const error = new EngramError('id_conflict', 'memory m1 has other content', {
      cause: new Error('secret'),
      details: { id: 'm1' },
    });
    expect(JSON.parse(JSON.stringify(error))).toEqual({
      code: 'id_conflict',
      message: 'memory m1 has other content',
      hint: errorCodes.id_conflict.hint,
      retryable: false,
      details: { id: 'm1' },
    });
  });

  test('details that JSON cannot hold are described and never cause an error', () => {
    const cycle: Record<string, unknown> = { name: 'loop' };
    cycle['self'] = cycle;
    const details = {
      hlc: 123n,
      ratio: NaN,
      bytes: new Uint8Array(9),
      error: new TypeError('bad'),
      map: new Map([['a', 1n]]),
      run: () => 1,
      none: null,
      long: Array.from({ length: 101 }, () => 0),
    };
    const shown = new EngramError('internal', 'odd details', { details }).toJSON().details;
    expect(shown).toEqual({
      hlc: '123',
      ratio: 'NaN',
      bytes: '[9 bytes]',
      error: 'TypeError: bad',
      map: { a: '1' },
      run: '[function]',
      none: null,
      long: [...Array.from({ length: 100 }, () => 0), '…'],
    });
    expect(JSON.stringify(new EngramError('internal', 'a cycle', { details: cycle }))).toContain('"self":"…"');
  });
});

test('an options error names the option and says what is wrong with it', () => {
  const error = new OptionsError('suspicionPeriods', 'must leave a suspect two periods to answer');
  expect(error).toBeInstanceOf(EngramError);
  expect(error).toMatchObject({
    name: 'OptionsError',
    code: 'invalid_options' satisfies ErrorCode,
    message: 'option suspicionPeriods must leave a suspect two periods to answer',
    details: { option: 'suspicionPeriods' },
  });
});

test('an error with an invented code says what to use instead', () => {
  expect(() => new EngramError('out_of_stock', 'no tea')).toThrow('no code "out_of_stock"; use a key of errorCodes');
});

test('the JSON of an error keeps the dates and sets of its details', () => {
  const details = { at: new Date(0), ids: new Set(['a']) };
  expect(new EngramError('overloaded', 'later', { details }).toJSON().details).toEqual({
    at: '1970-01-01T00:00:00.000Z',
    ids: ['a'],
  });
});
