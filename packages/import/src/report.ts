/** Counts what became of each memory, and prints failures, remarks and the summary. */
import { findSecrets } from '@engram/agents/secrets';
import type { BatchLine } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print, type Terminal } from '@engram/terminal';
import type { ImportForm, ImportOptions } from './options.js';
import { counted, firstOf } from '@engram/common/missing';
import { oneLine } from '@engram/terminal/tables';
import type { Chunk, Line } from './chunks.js';
import { failure, keyIn, remark, type Failure, type Remark } from './entries.js';

const keptBecause = {
  written: 'was put on this node',
  forgotten: 'was forgotten on this node',
  newer: 'has a value that is at least as new',
} as const;

export interface KeyResult extends BatchLine {
  /** Why the key of the line stays as it is. */
  readonly kept?: keyof typeof keptBecause;
  /** The version that the line has replaced. */
  readonly replaced?: string;
}

/** Further ones are only counted. */
const causesShown = 100;
const placesShown = 20;
const keysShown = 100;
const remarksShown = 30;
const emptyFilesShown = 10;
/** How many memories a dry run shows. */
const storesShown = 5;
const removalsShown = 100;

const secretWarning =
  'a text seems to have a password or token, which agents can recall; take it out of the file, and sync or forget the text';

const units: Partial<Record<ImportForm, string>> = { markdown: 'note', csv: 'row', transcript: 'exchange' };

export class Report {
  lines = 0;
  stored = 0;
  alreadyStored = 0;
  expired = 0;
  forgotten = 0;
  /** Earlier readings of a transcript, and earlier values of keys. */
  replaced = 0;
  masked = 0;
  /** Corrections of notes whose value has changed in the file since. */
  superseded = 0;
  /** Whether an opt-out has kept something from being stored. */
  hasOptOut = false;
  #removed = 0;
  #failed = 0;
  #kept = 0;
  readonly #keptKeys: object[] = [];
  readonly #replacedKeys: object[] = [];
  #remarksNotShown = 0;
  /** By cause: the first places that have failed for it, and how many have. */
  readonly #failures = new Map<string, { readonly places: string[]; count: number }>();
  #failuresNotShown = 0;
  readonly #remarks = new Map<string, { readonly place: string | undefined; count: number }>();
  readonly #emptyFiles: string[] = [];
  readonly #cli: Terminal;
  readonly #form: ImportForm;
  readonly #isDryRun: boolean;
  readonly #isSync: boolean;
  readonly #asJson: boolean;

  constructor(cli: Terminal, form: ImportForm, { dryRun = false, sync = false, json = false }: ImportOptions) {
    this.#cli = cli;
    this.#form = form;
    this.#isDryRun = dryRun;
    this.#isSync = sync;
    this.#asJson = json;
  }

  /** Whether the input has neither changed the node, nor had a memory that is accounted for. */
  get isFruitless(): boolean {
    return this.lines === 0 && this.#removed === 0 && !this.hasOptOut;
  }

  /** Counts an entry that is not sent. */
  add(entry: Exclude<Chunk[number], Line>): void {
    if (entry.kind === 'remark') return this.#remark(entry);
    if (entry.kind === 'empty-file') return void this.#emptyFiles.push(entry.place);
    this.lines += 1;
    if (entry.kind === 'expired') this.expired += 1;
    else this.#fail(entry);
  }

  /** Counts the result of a line, and returns whether the node has its memory. */
  count(line: Line, { outcome, error, kept, replaced }: KeyResult): boolean {
    if (kept !== undefined) {
      this.#kept += 1;
      this.#nameKey(this.#keptKeys, line, { reason: kept }, `${keptBecause[kept]}, and stays as it is`);
      return false;
    }
    if (replaced !== undefined) {
      this.replaced += 1;
      this.#nameKey(this.#replacedKeys, line, { id: replaced }, `${this.#isDryRun ? 'would get' : 'has'} a new value`);
    }
    if (outcome === 'stored') {
      if (++this.stored <= storesShown) this.#preview(previewOf(line));
      this.#warnOfSecret(line);
    } else if (outcome === 'already_stored') this.alreadyStored += 1;
    else if (error?.code === 'id_conflict' && line.isDerived) {
      this.alreadyStored += 1;
      this.#remark(
        remark('a memory that is stored with other headings, tags, times or metadata keeps them', line.place),
      );
    } else {
      const refused = failure(line.place, `${error?.message ?? 'was refused'} (${error?.code ?? 'internal'})`);
      // These messages differ in their ids.
      this.#fail(error?.code.startsWith('id_') ? { ...refused, cause: error.code } : refused);
      return false;
    }
    return true;
  }

  removed(source: string, text: string): void {
    if (++this.#removed <= removalsShown) this.#preview(`remove from ${source}: ${text}`);
  }

  /** @param uncounted The results of a chunk that is under way. */
  counts(uncounted: readonly BatchLine[] = []): string {
    const more = (wanted: BatchLine['outcome']): number => uncounted.filter(({ outcome }) => outcome === wanted).length;
    const all = counted(this.lines, units[this.#form] ?? 'line');
    const counts = [
      `${this.stored + more('stored')} ${this.#isDryRun ? 'to store' : 'stored'}`,
      (this.alreadyStored > 0 || !this.#isDryRun) && `${this.alreadyStored + more('already_stored')} stored before`,
      this.superseded > 0 &&
        `${counted(this.superseded, 'correction')} ${this.#isDryRun ? 'to supersede' : 'superseded'}`,
      (this.#isSync || this.#removed > 0) && `${this.#removed} ${this.#isDryRun ? 'to remove' : 'removed'}`,
      this.replaced > 0 && `${this.replaced} ${this.#isDryRun ? 'to replace' : 'replaced'}`,
      this.#kept > 0 && `${counted(this.#kept, 'key')} ${this.#isDryRun ? 'to keep' : 'kept'}`,
      this.forgotten > 0 && `${this.forgotten} forgotten before`,
      this.expired > 0 && `${this.expired} expired`,
      `${this.#failed} failed`,
    ];
    return `${all}${this.#isDryRun ? ` as ${this.#form} has them` : ''}: ${counts.filter(Boolean).join(', ')}`;
  }

  /** Says how far an import has come that cannot go on. */
  stop(unconfirmed: number): void {
    this.#printFurtherFailures();
    const doubt = unconfirmed > 0 ? `, ${unconfirmed} possibly stored` : '';
    if (this.lines > 0 && !this.#isDryRun)
      print(this.#cli.stderr, `stopped after ${this.counts()}${doubt}; run the command again to continue`);
  }

  /** Prints the remarks and the summary, and returns the exit code. */
  finish(): number {
    const { stdout, stderr } = this.#cli;
    this.#printFurtherFailures();
    const notes = [...this.#remarks].map(([text, { place, count }]) => {
      const where = place === undefined ? '' : ` (${place}${count > 1 ? ` and ${count - 1} more` : ''})`;
      return oneLine(text + where, 600);
    });
    if (this.masked > 0) notes.unshift(`${counted(this.masked, 'secret')} masked; --keep-secrets stores them`);
    if (this.#kept > 0) notes.push('--overwrite gives the kept keys the values of the file');
    if (this.#remarksNotShown > 0) notes.push(`… and ${counted(this.#remarksNotShown, 'more note')}`);
    if (this.#emptyFiles.length > 0)
      notes.push(oneLine(`there is no text to store in ${firstOf(this.#emptyFiles, emptyFilesShown)}`, 2_000));
    if (!this.#asJson) for (const note of notes) print(stderr, `note: ${note}`);
    const summary = {
      ...(this.#isDryRun && { format: this.#form }),
      lines: this.lines,
      [this.#isDryRun ? 'to_store' : 'stored']: this.stored,
      already_stored: this.alreadyStored,
      ...(this.superseded > 0 && { [this.#isDryRun ? 'to_supersede' : 'superseded']: this.superseded }),
      ...((this.#isSync || this.#removed > 0) && { [this.#isDryRun ? 'to_remove' : 'removed']: this.#removed }),
      ...(this.replaced > 0 && { [this.#isDryRun ? 'to_replace' : 'replaced']: this.replaced }),
      ...(this.#replacedKeys.length > 0 && { replaced_keys: this.#replacedKeys }),
      ...(this.#kept > 0 && { kept: this.#kept, kept_keys: this.#keptKeys }),
      ...(this.masked > 0 && { secrets_masked: this.masked }),
      ...(this.forgotten > 0 && { forgotten: this.forgotten }),
      expired: this.expired,
      failed: this.#failed,
      ...(notes.length > 0 && { notes }),
    };
    print(stdout, this.#asJson ? jsonText(summary) : this.counts());
    return this.#failed === 0 ? exitCodes.ok : exitCodes.failed;
  }

  /** An export is not searched, and a transcript has a secret only on request. */
  #warnOfSecret({ fields: { content }, place }: Line): void {
    if (this.#form !== 'engram' && this.#form !== 'transcript' && findSecrets(String(content)).length > 0)
      this.#remark(remark(secretWarning, place));
  }

  #nameKey(list: object[], { place, space, fields }: Line, details: object, fate: string): void {
    if (list.length === keysShown) return this.#remark(remark(`only the first ${keysShown} keys are named`));
    const key = String(keyIn(fields));
    list.push({ space, key, ...details });
    if (!this.#asJson) print(this.#cli.stderr, `${place}: the key ${oneLine(key, 200)} of ${space} ${fate}`);
  }

  #fail({ place, reason, cause = causeOf(reason) }: Failure): void {
    this.#failed += 1;
    const known = this.#failures.get(cause);
    if (known !== undefined) {
      known.count += 1;
      if (known.places.length <= placesShown) known.places.push(place);
    } else if (this.#failures.size < causesShown) {
      this.#failures.set(cause, { places: [place], count: 1 });
      print(this.#cli.stderr, `${oneLine(place, 300)}: ${oneLine(reason, 300)}`);
    } else this.#failuresNotShown += 1;
  }

  #printFurtherFailures(): void {
    const { stderr } = this.#cli;
    for (const { places, count } of this.#failures.values()) {
      if (count === 1) continue;
      const others = `${places.slice(1).join('; ')}${count > places.length ? '; …' : ''}`;
      print(stderr, oneLine(`${count - 1} more failed like ${places[0]}: ${others}`, 2_000));
    }
    if (this.#failuresNotShown > 0) print(stderr, `… and ${this.#failuresNotShown} more lines that failed`);
  }

  #remark({ text, place }: Remark): void {
    const known = this.#remarks.get(text);
    if (known !== undefined) known.count += 1;
    else if (this.#remarks.size < remarksShown) this.#remarks.set(text, { place, count: 1 });
    else this.#remarksNotShown += 1;
  }

  #preview(text: string): void {
    if (this.#isDryRun && !this.#asJson) print(this.#cli.stdout, oneLine(text, 300));
  }
}

/** The id of a put is not known beforehand. */
function previewOf({ fields, json }: Line): string {
  return keyIn(fields) === undefined ? json : JSON.stringify({ ...(JSON.parse(json) as object), id: undefined });
}

/** A reason without the values that it quotes or counts. */
function causeOf(reason: string): string {
  return reason.replace(/(?<=^is not JSON).*|"(?:[^"\\]|\\.)*"|\d+/gs, '');
}
