/** Decides whether a node traces its requests. Loads OpenTelemetry only then. */
import type { Log } from '@engram/kernel';
import type { Tracing } from './tracing.js';

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns undefined if nobody asks for traces: neither `tracing.endpoint` nor the variables of OpenTelemetry name a
 * place for them, or one of these variables turns them off. OpenTelemetry reads its other variables itself.
 *
 * @param env The environment of this process.
 */
export async function openTracing(
  { endpoint, sample }: { readonly endpoint?: string | undefined; readonly sample?: number | undefined },
  env: Environment,
  log: Pick<Log, 'info' | 'warn'>,
): Promise<Tracing | undefined> {
  const url = endpoint === undefined ? urlOfEnvironment(env, log) : tracesBelow(endpoint);
  if (url === undefined) return undefined;
  const off = [
    env['OTEL_SDK_DISABLED']?.toLowerCase() === 'true' && 'OTEL_SDK_DISABLED',
    env['OTEL_TRACES_EXPORTER'] === 'none' && 'OTEL_TRACES_EXPORTER',
  ].find(Boolean);
  if (off !== undefined) {
    log.info({ url }, `tracing is off, because ${off} says so`);
    return undefined;
  }
  const { Tracing } = await import('./tracing.js');
  const { OtlpSpans } = await import('./otlp-spans.js');
  return new Tracing(new OtlpSpans({ url, sample, log }));
}

/** As OpenTelemetry reads them: the variable for traces names the whole URL, the other one only its beginning. */
function urlOfEnvironment(env: Environment, log: Pick<Log, 'info' | 'warn'>): string | undefined {
  for (const variable of ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'OTEL_EXPORTER_OTLP_ENDPOINT']) {
    const written = env[variable]?.trim();
    if (written === undefined || written === '') continue;
    if (/^https?:\/\//.test(written) && URL.canParse(written))
      return variable.includes('TRACES') ? written : tracesBelow(written);
    // The variable may be meant for other programs on this machine, so it does not stop the node.
    log.warn({ [variable]: written }, `tracing is off, because ${variable} is not a URL such as http://127.0.0.1:4318`);
    return undefined;
  }
  return undefined;
}

function tracesBelow(endpoint: string): string {
  return `${endpoint.replace(/\/+$/, '')}/v1/traces`;
}
