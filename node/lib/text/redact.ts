// Hides the secrets that are known by their form, wherever they appear. Every log line and exit message passes through here.

export const redacted = "<redacted>";

const secretForms = [
  /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----.*?(?:-----END [A-Z0-9 ]*-----|$)/gs,
  // PEM in base64, as in a Kubernetes Secret.
  /LS0tLS1CRUdJT[\w+/=\s]*/g,
  // The login of a URL. A password may contain a slash. In "a@x=http://a:1,b@x=http://b:1", each @ belongs to a name.
  /(?<=:\/\/)(?:[^/\s:[]{0,256}:(?!\d+")(?:(?!:\/\/)\S){0,512}|[^/\s"]{0,512})(?=@(?![^,=\s]{0,256}=\w+:\/\/))/g,
  /(?<=[?&](?:\w{0,20}(?:password|secret|token|key)|sig)=)[^&\s"]+/gi,
];

/** Removes private keys and the credentials of URLs. */
export function redactText(text: string): string {
  return secretForms.reduce((rest, form) => rest.replace(form, redacted), text);
}
