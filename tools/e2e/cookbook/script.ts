/** Long answers are cut at this size. */
const linesMost = 12;
const columnsMost = 160;

/** Prints commands and their results, line by line, and counts unmet expectations. */
export class Script {
  passed = 0;
  readonly failures: string[] = [];
  readonly #write: (line: string) => void;

  constructor(write: (line: string) => void = console.log) {
    this.#write = write;
  }

  heading(text: string): void {
    this.#write(`\n── ${text}`);
  }

  typed(line: string): void {
    this.#write(`$ ${line}`);
  }

  answered(text: string): void {
    const lines = text.trimEnd().split('\n');
    for (const line of lines.slice(0, linesMost))
      this.#write(`    ${line.length > columnsMost ? `${line.slice(0, columnsMost - 1)}…` : line}`);
    if (lines.length > linesMost) this.#write(`    … ${lines.length - linesMost} more lines`);
  }

  /** @param evidence shown if the expectation is not met */
  expect(what: string, holds: boolean, evidence: unknown): void {
    this.#write(`${holds ? 'ok  ' : 'FAIL'}  ${what}`);
    if (holds) {
      this.passed += 1;
      return;
    }
    this.failures.push(what);
    this.#write(typeof evidence === 'string' ? evidence : JSON.stringify(evidence, null, 2));
  }

  /** @returns the exit code for the process */
  summary(): number {
    this.heading('summary');
    for (const failure of this.failures) this.#write(`FAIL  ${failure}`);
    this.#write(`${this.passed} as expected, ${this.failures.length} not`);
    return this.failures.length === 0 && this.passed > 0 ? 0 : 1;
  }
}
