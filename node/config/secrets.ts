// Removes secrets from the arguments and the environment variables that a member logs at startup.

const redacted = "<redacted>";

const secretFlags = ["discovery-password", "discovery-user"];

/** Nothing is known about an unrecognized variable, so a name that only suggests a secret hides its value. */
const secretName = /PASS|PWD|_PW|SECRET|TOKEN|KEY|CRED|AUTH|USER|LOGIN/i;

/** Returns the value of a flag, or of its variable, as it may be logged. */
export function loggedFlagValue(flag: string, value: string): string {
  // An endpoint needs no scheme, so its login has no reliable form.
  const hasLogin = flag === "discovery-endpoints" && value.includes("@");
  return hasLogin || secretFlags.includes(flag) ? redacted : withoutUrlLogins(value);
}

/** Returns the value of a variable that belongs to no flag, as it may be logged. */
export function loggedUnknownValue(variable: string, value: string): string {
  return value !== "" && secretName.test(variable) ? redacted : withoutUrlLogins(value);
}

/** Returns the command line as it may be logged. */
export function loggedArguments(argv: readonly string[]): readonly string[] {
  return argv.map((word, i) => {
    const [, start, flag = "", value = ""] = /^(--?([^=]+)=)(.*)$/s.exec(word) ?? [];
    const flagBefore = /^--?([^=]+)$/.exec(argv[i - 1] ?? "")?.[1] ?? "";
    if (start === undefined || secretFlags.includes(flagBefore)) return loggedFlagValue(flagBefore, word);
    return `${start}${loggedFlagValue(flag, value)}`;
  });
}

export function withoutUrlLogins(text: string): string {
  return text.replace(/(?<=:\/\/)[^/\s]*@/g, `${redacted}@`);
}
