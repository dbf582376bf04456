import { expect, test } from 'vitest';
import { cursorsMax, Ledger, type LedgerRecord } from './ledger.js';

/** Ten entries of the user, and then these records from `seq` 12 on. */
function ledgerAfter(...records: LedgerRecord[]): Ledger {
  const ledger = new Ledger();
  for (const [at, record] of records.entries()) ledger.noteHidden(12 + at, record);
  ledger.commit(11 + records.length);
  return ledger;
}

const name = 'mailer';
const start = { position: 0, isOldest: true };
const claim = (call: string): LedgerRecord => ({ kind: 'claim', name, replica: 'a', call, start });

test('of two claims, the first one holds', () => {
  expect(ledgerAfter(claim('first'), claim('second')).cursors.get(name)?.claim?.call).toBe('first');
});

test('the token of an ended claim neither advances the cursor nor ends the next claim', () => {
  const release: LedgerRecord = { kind: 'release', name, token: 12 };
  const late: LedgerRecord = { kind: 'advance', name, token: 12, position: 5 };
  const { cursors } = ledgerAfter(claim('first'), release, claim('second'), late, release);
  expect(cursors.get(name)).toMatchObject({ position: 0, claim: { call: 'second' } });
});

test('a trim stops at a cursor that was saved before it', () => {
  expect(ledgerAfter({ kind: 'save', name, position: 3 }, { kind: 'trim', position: 8 }).trimmed).toBe(3);
});

test('a cursor is not saved behind a trim that came first', () => {
  expect(ledgerAfter({ kind: 'trim', position: 8 }, { kind: 'save', name, position: 3 }).cursors.size).toBe(0);
});

test('a new consumer begins after a trim that came first', () => {
  expect(ledgerAfter({ kind: 'trim', position: 8 }, claim('first')).cursors.get(name)?.position).toBe(8);
});

test('a record that has diverged takes no effect', () => {
  const ledger = new Ledger();
  ledger.noteHidden(12, { kind: 'save', name, position: 3 });
  ledger.noteEntry(12);
  ledger.commit(12);
  expect(ledger.cursors.size).toBe(0);
});

test('the number of cursors is bounded', () => {
  const saves = Array.from(
    { length: cursorsMax + 1 },
    (_, at) => ({ kind: 'save', name: `${at}`, position: 1 }) as const,
  );
  expect(ledgerAfter(...saves).cursors.size).toBe(cursorsMax);
});
