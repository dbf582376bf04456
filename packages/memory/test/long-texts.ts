const letters = (n: number): string => [...String(n)].map((digit) => 'bakudemiro'[Number(digit)]).join('');
const han = (n: number): string => String.fromCharCode(0x4e00 + ((n * n) % 6_007));

const pieces = {
  identifiers: (n: number) => `w${n.toString(36)} `,
  options: (n: number) => `the --${letters(n)}. `,
  'camel case': (n: number) => `get${letters(n)}Name `,
  'one path': (n: number) => `/${letters(n)}_v1.${n}`,
  addresses: (n: number) => `https://${letters(n)}.example/a?id=${n} `,
  Chinese: han,
  Vietnamese: (n: number) => `việt ${letters(n)} 😀 `,
};

export const shapes = Object.keys(pieces) as (keyof typeof pieces)[];

/** A text with few repeated words. */
export function longText(shape: keyof typeof pieces, characters: number, from = 0): string {
  let text = '';
  for (let n = from; text.length < characters; n++) text += pieces[shape](n);
  return text;
}
