/** Like `{ ...defaults, ...options }`, but an option that is `undefined` takes its default too. */
export function withDefaults<Defaults extends object, Options extends object>(
  defaults: Defaults,
  options: Options,
): WithDefaults<Defaults, Options> {
  const merged = { ...defaults, ...options } as Record<string, unknown>;
  for (const [name, value] of Object.entries(defaults)) if (merged[name] === undefined) merged[name] = value;
  return merged as WithDefaults<Defaults, Options>;
}

type WithDefaults<Defaults, Options> = Omit<Options, keyof Defaults> & {
  [Name in keyof Defaults]: Defaults[Name] | Exclude<Options[Name & keyof Options], undefined>;
};
