# Argo CD health check for all dns-api kinds. Merge it into the argocd-cm ConfigMap; see docs/guides/gitops.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations: |
    "*dns.appthrust.io/*":
      health.lua: |
        local status = obj.status or {}
        if status.observedGeneration ~= nil and status.observedGeneration ~= obj.metadata.generation then
          return {status = "Progressing", message = "Waiting for the controller."}
        end
        local health = {status = "Healthy"}
        for _, condition in ipairs(status.conditions or {}) do
          if condition.type == "Stalled" then
            return {status = "Degraded", message = condition.message}
          elseif condition.type == "Reconciling" or (condition.type == "Ready" and condition.status ~= "True") then
            health = {status = "Progressing", message = condition.message}
          end
        end
        return health
