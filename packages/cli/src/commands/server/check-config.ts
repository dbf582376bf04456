import {
  ConfigError,
  describeWarning,
  loadOnThisMachine,
  printableConfig,
  type Flags,
  type LoadedConfig,
} from '../../config/index.js';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { renderTable } from '@engram/terminal/tables';

export interface CheckOptions extends Flags {
  readonly config?: string;
  readonly json?: boolean;
}

/** Prints all problems, not only the first. Returns the exit code. */
export async function checkConfig(cli: Cli, { config: file, json, ...flags }: CheckOptions): Promise<number> {
  let loaded: LoadedConfig;
  try {
    loaded = await loadOnThisMachine({ file, env: cli.env, flags });
  } catch (error) {
    if (json !== true || !(error instanceof ConfigError)) throw error;
    print(
      cli.stdout,
      jsonText({ ok: false, problems: error.problems, ...(error.warnings.length > 0 && { warnings: error.warnings }) }),
    );
    return exitCodes.failed;
  }
  print(cli.stdout, json === true ? jsonText(asJson(loaded)) : asTable(loaded));
  return exitCodes.ok;
}

function asTable(loaded: LoadedConfig): string {
  const rows = printableConfig(loaded).map(({ path, written, source }) => [path, written, source]);
  const warnings = loaded.warnings.map(describeWarning);
  const verdict =
    warnings.length === 0
      ? 'The configuration is valid.'
      : `The configuration is valid, with ${warnings.length === 1 ? 'a warning' : `${warnings.length} warnings`}.`;
  return [renderTable(['key', 'value', 'from'], rows), ...warnings, verdict].join('\n');
}

function asJson(loaded: LoadedConfig): object {
  const values = printableConfig(loaded).map(({ path, value, source }) => [
    path,
    { ...(value === undefined ? {} : { value }), source },
  ]);
  return { ok: true, values: Object.fromEntries(values) as object, warnings: loaded.warnings };
}
