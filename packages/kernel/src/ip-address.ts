/** The notation of IP addresses, without `node:net`, so that cores can use it. */

const ipv4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;

/** Leading zeros are refused, because some programs read them as octal numbers. */
export function isIpv4(text: string): boolean {
  return ipv4.test(text);
}

/** The notation of RFC 5952, or undefined if the text is not an IPv6 address. An IPv4-mapped address becomes IPv4. */
export function canonicalIpv6(text: string): string | undefined {
  const [literal = '', zone, ...rest] = text.split('%');
  const groups = ipv6Groups(literal);
  if (!groups || rest.length > 0 || (zone !== undefined && !/^[0-9A-Za-z._-]{1,32}$/.test(zone))) return undefined;
  if (groups.slice(0, 5).every((group) => group === 0) && groups[5] === 0xffff) {
    return zone === undefined
      ? groups
          .slice(6)
          .flatMap((group) => [group >> 8, group & 255])
          .join('.')
      : undefined;
  }
  return zone === undefined ? writtenIpv6(groups) : `${writtenIpv6(groups)}%${zone}`;
}

function ipv6Groups(text: string): readonly number[] | undefined {
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const [head, tail] = halves.map((half, i) => groupsOf(half, i === halves.length - 1));
  if (!head || (halves.length === 2 && !tail)) return undefined;
  const missing = 8 - head.length - (tail?.length ?? 0);
  // The double colon represents at least one group of zeros.
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  return [...head, ...Array<number>(missing).fill(0), ...(tail ?? [])];
}

/**
 * Returns the groups on one side of the double colon. Only the last two groups of an address may be written as IPv4.
 */
function groupsOf(half: string, isLast: boolean): readonly number[] | undefined {
  if (half === '') return [];
  const groups: number[] = [];
  const texts = half.split(':');
  for (const [i, text] of texts.entries()) {
    const bytes = isLast && i === texts.length - 1 && isIpv4(text) ? text.split('.').map(Number) : undefined;
    if (bytes)
      groups.push((bytes[0] as number) * 256 + (bytes[1] as number), (bytes[2] as number) * 256 + (bytes[3] as number));
    else if (/^[0-9a-fA-F]{1,4}$/.test(text)) groups.push(parseInt(text, 16));
    else return undefined;
  }
  return groups;
}

/**
 * Formats an address as in RFC 5952: no leading zeros, lower case, and the first of the longest runs of two or more
 * zero groups shortened.
 */
function writtenIpv6(groups: readonly number[]): string {
  let longest = { start: 0, length: 1 };
  for (let from = 0; from < 8; from++) {
    let to = from;
    while (to < 8 && groups[to] === 0) to++;
    if (to - from > longest.length) longest = { start: from, length: to - from };
  }
  const { start, length } = longest;
  const hex = groups.map((group) => group.toString(16));
  return length < 2 ? hex.join(':') : `${hex.slice(0, start).join(':')}::${hex.slice(start + length).join(':')}`;
}
