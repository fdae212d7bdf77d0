import io.fabric8.kubernetes.api.model.Namespaced;
import io.fabric8.kubernetes.api.model.ObjectMeta;
import io.fabric8.kubernetes.api.model.ObjectMetaBuilder;
import io.fabric8.kubernetes.api.model.Service;
import io.fabric8.kubernetes.api.model.ServiceBuilder;
import io.fabric8.kubernetes.api.model.apps.Deployment;
import io.fabric8.kubernetes.api.model.apps.DeploymentBuilder;
import io.fabric8.kubernetes.client.CustomResource;
import io.fabric8.kubernetes.model.annotation.Group;
import io.fabric8.kubernetes.model.annotation.Version;
import io.javaoperatorsdk.operator.Operator;
import io.javaoperatorsdk.operator.api.reconciler.Context;
import io.javaoperatorsdk.operator.api.reconciler.Reconciler;
import io.javaoperatorsdk.operator.api.reconciler.UpdateControl;
import io.javaoperatorsdk.operator.api.reconciler.Workflow;
import io.javaoperatorsdk.operator.api.reconciler.dependent.Dependent;
import io.javaoperatorsdk.operator.processing.dependent.kubernetes.CRUDKubernetesDependentResource;
import java.util.Map;

/** Gives each Site a Deployment and a Service, with the SDK's default dependent resources. */
public class SiteOperator {
  public static void main(String[] args) throws InterruptedException {
    var operator = new Operator();
    operator.register(new SiteReconciler());
    operator.start();
    Thread.currentThread().join();
  }

  public record SiteSpec(int replicas) {}

  public record SiteStatus(int readyReplicas) {}

  @Group("example.com")
  @Version("v1")
  public static class Site extends CustomResource<SiteSpec, SiteStatus> implements Namespaced {}

  static ObjectMeta metadataOf(Site site) {
    var own = site.getMetadata();
    return new ObjectMetaBuilder().withName(own.getName()).withNamespace(own.getNamespace()).build();
  }

  static Map<String, String> labelsOf(Site site) {
    return Map.of("site", site.getMetadata().getName());
  }

  public static class SiteDeployment extends CRUDKubernetesDependentResource<Deployment, Site> {
    @Override
    protected Deployment desired(Site site, Context<Site> context) {
      return new DeploymentBuilder()
          .withMetadata(metadataOf(site))
          .withNewSpec()
          .withReplicas(site.getSpec().replicas())
          .withNewSelector().withMatchLabels(labelsOf(site)).endSelector()
          .withNewTemplate()
          .withNewMetadata().withLabels(labelsOf(site)).endMetadata()
          .withNewSpec().addNewContainer().withName("web").withImage("web").endContainer().endSpec()
          .endTemplate()
          .endSpec()
          .build();
    }
  }

  public static class SiteService extends CRUDKubernetesDependentResource<Service, Site> {
    @Override
    protected Service desired(Site site, Context<Site> context) {
      return new ServiceBuilder()
          .withMetadata(metadataOf(site))
          .withNewSpec().withSelector(labelsOf(site)).addNewPort().withPort(80).endPort().endSpec()
          .build();
    }
  }

  @Workflow(dependents = {@Dependent(type = SiteDeployment.class), @Dependent(type = SiteService.class)})
  public static class SiteReconciler implements Reconciler<Site> {
    @Override
    public UpdateControl<Site> reconcile(Site site, Context<Site> context) {
      int ready =
          context.getSecondaryResource(Deployment.class)
              .map(Deployment::getStatus)
              .map(status -> status.getReadyReplicas())
              .orElse(0);
      var patch = new Site();
      patch.setMetadata(metadataOf(site));
      patch.setStatus(new SiteStatus(ready));
      return UpdateControl.patchStatus(patch);
    }
  }
}
