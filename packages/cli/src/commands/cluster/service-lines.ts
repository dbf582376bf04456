import type { SystemStatus } from '@engram/contract/client/api-client';

/** What works and what one more loss would do, as the node words it. A node of 0.9.0 says neither. */
export function serviceLines(service: SystemStatus['service'] | undefined): string[] {
  if (service === undefined) return [];
  const limits = service.limits.map(({ summary, names, spaces }) => {
    const more = spaces > names.length ? ` and ${spaces - names.length} more` : '';
    return `not served: ${summary}${names.length > 0 ? ` (${names.join(', ')}${more})` : ''}`;
  });
  return [`service: ${service.summary} ${service.after_loss}`, ...limits];
}
