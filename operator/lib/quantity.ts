// Kubernetes quantities such as 8Gi or 500M, as numbers.

const factors: Readonly<Record<string, number>> = {
  "": 1,
  n: 1e-9,
  u: 1e-6,
  m: 1e-3,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  P: 1e15,
  E: 1e18,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
  Pi: 2 ** 50,
  Ei: 2 ** 60,
};

const quantityPattern = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+))(?:([eE][+-]?\d+)|([KMGTPE]i|[numkMGTPE]))?$/;

/** Returns the amount, rounded up to an integer. Throws an Error that quotes the text if it is not a quantity. */
export function amountOf(quantity: string | number): number {
  return scaledValueOf(quantity, 1);
}

/** Returns the amount in thousandths, as for millicores of CPU. */
export function milliValueOf(quantity: string | number): number {
  return scaledValueOf(quantity, 1_000);
}

function scaledValueOf(quantity: string | number, parts: number): number {
  const text = String(quantity);
  const [, digits, exponent, suffix = ""] = quantityPattern.exec(text) ?? [];
  const factor = factors[suffix];
  if (digits === undefined || factor === undefined) {
    throw new Error(`a quantity such as 8Gi was expected, got ${JSON.stringify(text)}`);
  }
  const amount = Number(`${digits}${exponent ?? ""}`) * factor * parts;
  if (Number.isInteger(amount) && amount > 0 && amount < 1e15) return amount;
  // Decimal suffixes and fractions cause floating-point errors, which must not round the result up by one.
  return Math.ceil(Number(amount.toPrecision(15)));
}
