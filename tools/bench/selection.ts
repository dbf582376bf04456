/** The names that the command line accepts. */
export interface Catalogue {
  readonly figures: readonly string[];
  /** Of the figures that can be measured in parts, as `figure:part`. */
  readonly parts: Readonly<Record<string, readonly string[]>>;
  /** Names for several figures or parts. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
}

/** The figures that `names` ask for, each once and with its parts. No name asks for all. */
export function select(
  names: readonly string[],
  { figures, parts, groups }: Catalogue,
): { readonly wanted: ReadonlyMap<string, readonly string[]>; readonly unknown: readonly string[] } {
  const wanted = new Map<string, readonly string[]>();
  const unknown: string[] = [];
  for (const name of names.length === 0
    ? figures
    : names.flatMap((one) => (Object.hasOwn(groups, one) ? groups[one]! : one))) {
    const [figure = '', part] = name.split(':');
    const all = parts[figure] ?? [];
    if (!figures.includes(figure) || (part !== undefined && !all.includes(part))) unknown.push(name);
    else wanted.set(figure, [...(wanted.get(figure) ?? []), ...(part === undefined ? all : [part])]);
  }
  return { wanted, unknown };
}
