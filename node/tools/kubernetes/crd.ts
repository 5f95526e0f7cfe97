// kube-apiserver stores a CRD in the version v1beta1, which it does not serve.

type Fields = Readonly<Record<string, unknown>>;

/** Returns a stored CRD in the version v1, without its status. */
export function crdInV1({ apiVersion, status: _, ...crd }: Fields): Fields {
  const v1 = { ...crd, apiVersion: "apiextensions.k8s.io/v1" };
  if (apiVersion === v1.apiVersion) return v1;
  const { version: __, versions = [], conversion, ...rest } = Object(crd["spec"]);
  // v1beta1 keeps these beside the versions if they are the same in all.
  const { validation, subresources, additionalPrinterColumns, selectableFields, ...spec } = rest;
  const shared = { schema: validation, subresources, additionalPrinterColumns, selectableFields };
  const { webhookClientConfig: clientConfig, conversionReviewVersions, ...strategy } = Object(conversion);
  return {
    ...v1,
    spec: {
      ...spec,
      versions: (versions as readonly Fields[]).map((version) => withV1Columns({ ...shared, ...version })),
      conversion: {
        ...strategy,
        ...(clientConfig && { webhook: { clientConfig, conversionReviewVersions } }),
      },
    },
  };
}

function withV1Columns(version: Fields): Fields {
  const columns = version["additionalPrinterColumns"] as readonly Fields[] | undefined;
  const renamed = columns?.map(({ JSONPath: jsonPath, ...column }) => ({ ...column, jsonPath }));
  return { ...version, additionalPrinterColumns: renamed };
}
