package controller

import (
	"context"
	"errors"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	data "seaworthy/examples/go-operator/api/v1"
)

// defaults fills in what a user leaves out, and refuses what cannot be.
type defaults struct{}

// AddWebhook has a manager serve the webhooks of databases.
func AddWebhook(manager ctrl.Manager) error {
	return ctrl.NewWebhookManagedBy(manager, &data.Database{}).WithDefaulter(defaults{}).WithValidator(defaults{}).Complete()
}

// Default gives a database the newest image.
func (defaults) Default(_ context.Context, database *data.Database) error {
	if database.Spec.Image == "" {
		database.Spec.Image = "registry.example/postgres:18"
	}
	return nil
}

// ValidateCreate takes any number of servers that can agree.
func (defaults) ValidateCreate(_ context.Context, database *data.Database) (admission.Warnings, error) {
	if database.Spec.Replicas%2 == 0 {
		return nil, errors.New("spec.replicas must be odd, or two halves could disagree")
	}
	return nil, nil
}

// ValidateUpdate is as strict.
func (d defaults) ValidateUpdate(ctx context.Context, _, database *data.Database) (admission.Warnings, error) {
	return d.ValidateCreate(ctx, database)
}

// ValidateDelete lets everything go.
func (defaults) ValidateDelete(context.Context, *data.Database) (admission.Warnings, error) {
	return nil, nil
}
