import {
  ConfigError,
  loadConfig,
  printableConfig,
  type Config,
  type Flags,
  type LoadedConfig,
} from '../../config/index.js';
import { exitCodes, jsonText, print, type Cli } from '../cli.js';
import { renderTable } from '../output/tables.js';

export interface CheckOptions extends Flags {
  readonly config?: string;
  readonly json?: boolean;
}

/** Prints all problems, not only the first. Returns the exit code. */
export async function checkConfig(cli: Cli, { config: file, json, ...flags }: CheckOptions): Promise<number> {
  let loaded: LoadedConfig;
  try {
    loaded = loadConfig({ file, env: cli.env, flags });
    await checkCertificates(loaded.config);
  } catch (error) {
    if (json !== true || !(error instanceof ConfigError)) throw error;
    print(cli.stdout, jsonText({ ok: false, problems: error.problems }));
    return exitCodes.failed;
  }
  print(cli.stdout, json === true ? jsonText(asJson(loaded)) : asTable(loaded));
  return exitCodes.ok;
}

/** @throws ConfigError if a start would be refused because of a certificate */
async function checkCertificates(config: Config): Promise<void> {
  const { server, cluster } = config;
  if (server.tls.cert_file === undefined && cluster.tls.ca_file === undefined) return;
  const { NodeCertificates } = await import('@engram/api/tls');
  const log = { info: () => undefined, warn: () => undefined };
  for (const [key, checked] of [
    ['server.tls', { ...config, cluster: { ...cluster, enabled: false } }],
    ['cluster.tls', config],
  ] as const)
    try {
      new NodeCertificates(checked, log).close();
    } catch (error) {
      throw new ConfigError([{ key, reason: (error as Error).message }]);
    }
}

function asTable(loaded: LoadedConfig): string {
  const rows = printableConfig(loaded).map(({ path, written, source }) => [path, written, source]);
  const warnings = loaded.warnings.map(
    ({ message, source }) => `warning: ${message}${source === undefined ? '' : `  (${source})`}`,
  );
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
